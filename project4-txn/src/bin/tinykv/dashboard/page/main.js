// Receives views from the server and draws them.
import { actions, controls, readBackButtons } from './control.js';
import { charts, sample } from './charts.js';
import { compare } from './events.js';
import { duration, el, keyed, meet, number, text } from './dom.js';
import { operators } from './operators.js';
import { rates, together } from './rates.js';
import { drawReadBack } from './readback.js';
import { forgetDeadLeaders, lackOfMajority, stores, works } from './stores.js';
import { details, strip } from './strip.js';

const EVENTS = 200; // the maximum number of events on the page
const SILENCE = 5000; // the milliseconds without a view after which the data is out of date
const by = (id) => document.getElementById(id);
const token = document.querySelector('meta[name="token"]').content;
const serverProcess = document.querySelector('meta[name="process"]').content;
const control = token ? controls(token, by('bar'), by('command'), by('result')) : null;
const happened = [];
let before = null;
let selected = null;
let last = null;

if (control) by('play').hidden = false;
if (control) readBackButtons(by('read-back').querySelector('.buttons'), control);

function choose(id) {
  selected = selected === id ? null : id;
  strip(by('strip'), last, selected, choose);
  details(by('region'), last.regions.find((region) => region.id === selected), last, control);
}

function draw(view, pace) {
  strip(by('strip'), view, selected, choose);
  details(by('region'), view.regions.find((region) => region.id === selected), view, control);
  stores(by('stores'), view, pace, control);
  if (control) actions(by('actions'), view, control);
  if (control) drawReadBack(by('read-back'), view.read_back, lackOfMajority(view));
  operators(by('running'), by('ended'), view);
  const members = (view.members ?? []).map((one) => `${one.address} ${one.leads ? 'leads' : one.active ? 'follows' : 'does not take part'}`);
  by('members').hidden = !members.length;
  text(by('members').lastElementChild, members.join('; '));
  by('gc').hidden = !view.gc;
  if (view.gc) text(by('gc').lastElementChild, collection(view.gc));
}

function collection(gc) {
  const plan = gc.interval_ms ? `runs every ${duration(gc.interval_ms)} and keeps old versions for ${duration(gc.life_time_ms)}` : 'runs only on request';
  const point = gc.age_ms === null ? 'there is no safe point yet' : `the safe point is ${duration(gc.age_ms)} old`;
  return [plan, point, gc.obstacle].filter(Boolean).join('; ');
}

function take(view) {
  const certificates = [['this scheduler', view], ...(view.stores ?? []).map((store) => [`store ${store.id}`, store.numbers])];
  const warnings = certificates.filter(([, of]) => of?.certificate).map(([name, of]) => `${name}: ${of.certificate}`);
  keyed(by('warnings'), warnings, (words) => words, (words) => el('li', { class: 'bad' }, words));
  if (view.error) return stale(view.error);
  meet(view.stores);
  forgetDeadLeaders(view);
  control?.follow(view);
  // Set this first, so that a view that cannot be drawn does not affect the next one.
  const earlier = before;
  before = view;
  const pace = rates(earlier, view);
  if (earlier) note(view, compare(earlier, view));
  last = view;
  const [reads, writes] = [together(pace, 'reads'), together(pace, 'writes')];
  const sum = (field) => view.stores.reduce((all, store) => all + (store.numbers ? store.numbers[field] : 0), 0);
  const seconds = earlier ? (view.at_ms - earlier.at_ms) / 1000 : 0;
  const tso = earlier && view.tso !== null && view.tso >= earlier.tso ? (view.tso - earlier.tso) / seconds : null;
  sample({ at: view.at_ms, reads: reads.rate, reads50: reads.p50, reads99: reads.p99, writes: writes.rate, writes50: writes.p50, writes99: writes.p99,
    tso, lag: sum('lag'), locks: sum('old_locks') });
  draw(view, pace);
  charts(by('charts'));
  where(view.from === 'playground' ? `a playground, cluster ${view.cluster}` : `reported by ${view.from}${view.cluster ? `, cluster ${view.cluster}` : ''}`, false);
  const alive = view.stores.filter(works).length;
  const served = view.regions.filter((region) => region.leader !== 0).length;
  totals({
    'regions served': `${number(served)} of ${number(view.regions.length)}`,
    'stores alive': `${alive} of ${view.stores.length}`,
    'read calls/s': number(reads.rate),
    'write calls/s': number(writes.rate),
  });
}

function note(view, said) {
  const time = new Date(view.at_ms).toTimeString().slice(0, 8);
  for (const one of said) happened.unshift({ ...one, time, n: (happened[0]?.n ?? 0) + 1 });
  happened.length = Math.min(happened.length, EVENTS);
  const items = happened.length ? happened : [{ n: 0, words: 'nothing since this page was opened', none: true }];
  keyed(by('events'), items, (item) => item.n, (item) => el('li', { class: item.none ? 'none' : item.bad ? 'bad' : '' }, item.time ? el('time', {}, item.time) : '', item.words));
}

function totals(values) {
  keyed(by('totals'), Object.entries(values), ([name]) => name, ([name]) => el('div', {}, el('dt', {}, name), el('dd')), (item, [, value]) => text(item.querySelector('dd'), value));
}

function where(words, lost) {
  text(by('where'), words);
  by('where').classList.toggle('lost', lost);
  document.body.classList.toggle('stale', lost);
}

// The last view stays in grey, but no longer says that any store is alive.
function stale(why) {
  where(`no current data: ${why}`, true);
  totals({});
  for (const claim of document.querySelectorAll('.store .state, .store .v-heard')) text(claim, 'unknown');
}

const watch = () => setTimeout(stale, SILENCE, 'the server does not answer');
let silence = watch();
const source = new EventSource('/dashboard/events');
source.onmessage = (message) => {
  if (message.lastEventId !== serverProcess) {
    source.close();
    return location.reload();
  }
  clearTimeout(silence);
  silence = watch();
  take(JSON.parse(message.data));
};
source.onerror = () => stale('the server does not answer');
