// The cards of the stores.
import { el, entries, keyed, number, paint, size, text } from './dom.js';

const ROWS = ['regions', 'leads', 'data', 'disk', 'heard', 'reads', 'writes', 'log', 'lag', 'locks'];
const NAMES = {
  regions: 'regions', leads: 'regions it leads', data: 'data', disk: 'files, free disk', heard: 'last heartbeat', reads: 'reads, p99',
  writes: 'writes, p99', log: 'log fsync, mean', lag: 'log lag of its followers', locks: 'locks older than their TTL',
};

export function stores(box, view, rates, control) {
  keyed(box, view.stores, (store) => store.id, (store) => make(store, control), (card, store) => {
    const state = condition(store);
    paint(card, store.id);
    card.classList.toggle('away', !works(store));
    text(card.querySelector('.name'), `store ${store.id}`);
    text(card.querySelector('code'), store.address);
    text(card.querySelector('.state'), state === 'alive' && store.short_of_space ? 'disk almost full' : state);
    const rate = rates.get(store.id);
    const values = {
      regions: number(store.regions), leads: number(store.leaders), data: size(store.size_mib),
      disk: store.free_mib === null ? '?' : `${size(store.used_mib)}, ${size(store.free_mib)}`,
      heard: store.silent_ms === null ? 'this store' : `${(store.silent_ms / 1000).toFixed(1)} s ago`,
      reads: rate ? pace(rate.reads) : '-', writes: rate ? pace(rate.writes) : '-',
      log: rate && rate.append.mean !== null ? `${number(rate.append.mean, 2)} ms` : '-',
      lag: store.numbers ? lag(store.numbers) : '-',
      locks: store.numbers ? number(store.numbers.old_locks) : '-',
    };
    for (const row of ROWS) text(card.querySelector(`.v-${row}`), values[row]);
    if (control) {
      // With `disabled`, a button would lose the focus.
      for (const button of card.querySelectorAll('button[data-when]')) button.ariaDisabled = (button.dataset.when === 'runs') !== (store.runs === true);
      links(card, store, view, control);
    }
  });
}

function pace(times) {
  const p99 = times.p99 === null ? '' : `, ${number(times.p99, 1)} ms`;
  return `${number(times.rate)}/s${p99}`;
}

function lag({ lag: known, unknown_lags: unknown }) {
  if (!unknown) return entries(known);
  return `${entries(known)}, ${number(unknown)} unknown`;
}

function isUp(store) {
  return store.runs !== false && store.health === 'Alive';
}

// The scheduler keeps a region's last leader until another one reports. But a store that is down leads nothing,
// and its copies are out of reach.
export function forgetDeadLeaders(view) {
  for (const store of view.stores.filter((one) => !isUp(one))) {
    store.leaders = 0;
    for (const peer of view.regions.flatMap((region) => region.peers)) peer.isStoreDown ||= peer.store === store.id;
    for (const region of view.regions.filter((one) => one.leader === store.id)) {
      region.deadLeader = store.id;
      region.leader = 0;
    }
  }
}

// Returns a sentence about the first region that has too few voters left, or ''.
export function lackOfMajority(view) {
  const down = new Set(view.stores.filter((store) => !isUp(store)).map((store) => store.id));
  for (const region of view.regions) {
    const voters = region.peers.filter((peer) => peer.role === 'voter');
    const lost = voters.filter((peer) => down.has(peer.store)).length;
    if (2 * lost >= voters.length) return `Region ${region.id} has no majority: ${lost} of its ${voters.length} stores are down.`;
  }
  return '';
}

export function works(store) {
  return isUp(store) && !store.stuck;
}

export function condition(store) {
  if (store.runs === false) return store.why || 'stopped';
  if (store.stuck && store.health === 'Alive') return 'disk stuck';
  if (store.state === 'Offline' && store.health === 'Alive') return 'being removed';
  return { Alive: 'alive', Disconnected: 'silent', Down: 'lost' }[store.health] || store.health;
}

function make(store, control) {
  const rows = ROWS.map((row) => el('tr', {}, el('th', { scope: 'row' }, NAMES[row]), el('td', { class: `v-${row}` })));
  const card = el('article', { class: 'store', 'aria-label': `store ${store.id}` },
    el('h3', {}, el('span', { class: 'name' }), el('span', { class: 'state' })),
    el('code'), el('table', {}, el('tbody', {}, ...rows)));
  if (control) {
    const button = (label, what, when, style = '') => {
      const made = control.button(label, `stores/${store.id}/${what}`, `${what}-store ${store.id}`, style);
      made.dataset.when = when;
      return made;
    };
    card.append(el('div', { class: 'buttons' }, button('stop', 'stop', 'runs'), button('kill', 'kill', 'runs', 'danger'), button('start', 'start', 'away')),
      el('div', { class: 'buttons links' }));
  }
  return card;
}

// One button per pair of stores, on the card of the store with the lower id.
function links(card, store, view, control) {
  const others = view.stores.filter((other) => other.id > store.id);
  const makeButton = (other) => {
    const verb = () => button.dataset.verb;
    const button = control.button('', () => `links/${store.id}/${other.id}/${verb()}`, () => `${verb()}-link ${store.id} ${other.id}`);
    return button;
  };
  keyed(card.querySelector('.links'), others, (other) => other.id, makeButton, (button, other) => {
    const isCut = view.links.some(([a, b]) => a === store.id && b === other.id);
    button.dataset.verb = isCut ? 'mend' : 'cut';
    button.classList.toggle('danger', !isCut);
    text(button, `${button.dataset.verb} link to ${other.id}`);
  });
}
