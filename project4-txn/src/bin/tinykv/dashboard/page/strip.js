// The key space and the selected region.
import { quote } from './control.js';
import { el, entries, keyed, paint, size, text } from './dom.js';

const MANY = 28; // with more regions, there is no room for labels

export function strip(box, view, selected, choose) {
  box.classList.toggle('dense', view.regions.length > MANY);
  keyed(box, view.regions, (region) => region.id, (region) => make(region, choose), (child, region) => {
    const led = region.leader !== 0;
    if (child.dataset.leader && child.dataset.leader !== String(region.leader)) flash(child);
    child.dataset.leader = region.leader;
    child.classList.toggle('leaderless', !led);
    paint(child, region.leader);
    child.style.flexGrow = 2 + Math.sqrt(region.size_mib || 0);
    child.setAttribute('aria-pressed', region.id === selected);
    const who = led ? `led by store ${region.leader}` : 'no known leader';
    child.setAttribute('aria-label', `region ${region.id}, from ${key(region.start)} to ${key(region.end, 'the end')}, ${who}, ${size(region.size_mib)}, peers on stores ${region.peers.map((peer) => peer.store).join(', ')}`);
    child.title = `region ${region.id} [${key(region.start)}, ${key(region.end, 'end')}) ${who}`;
    const [from, about] = child.querySelectorAll('span.words');
    text(from, `from ${key(region.start)}`);
    text(about, `${led ? `store ${region.leader}` : 'no leader'}, ${size(region.size_mib)}`);
    keyed(child.querySelector('.peers'), region.peers, (peer) => peer.id, () => el('i'), (dot, peer) => drawPeer(dot, peer, region));
  });
  // The widths are known only now.
  if (view.regions.length <= MANY) view.regions.forEach((region, at) => label(box.children[at], region));
}

// Shows only what fits, because a number that is cut reads as another one.
function label(child, region) {
  const fits = (part) => part.scrollWidth <= part.clientWidth;
  const name = child.querySelector('b');
  text(name, region.tail ? `${region.id} (tail)` : `region ${region.id}`);
  if (!fits(name)) text(name, String(region.id));
  for (const part of [name, child.querySelector('.about'), child.querySelector('.peers')]) part.classList.toggle('cut', !fits(part));
}

function make(region, choose) {
  const child = el('button', { class: 'region', type: 'button', onclick: () => choose(region.id) },
    el('b'), el('span', { class: 'words' }), el('span', { class: 'words about' }), el('span', { class: 'peers' }));
  flash(child);
  return child;
}

function flash(child) {
  child.classList.remove('fresh');
  void child.offsetWidth; // restart the animation
  child.classList.add('fresh');
}

function drawPeer(dot, peer, region) {
  dot.className = `dot ${peer.role} ${peer.isStoreDown ? 'down' : peer.state} ${peer.store === region.leader ? 'leads' : ''}`;
  paint(dot, peer.store);
  text(dot, String(peer.store));
  dot.title = `peer ${peer.id} on store ${peer.store}: ${about(peer, region)}`;
}

function about(peer, region) {
  if (peer.isStoreDown) return 'its store is down';
  const words = [peer.store === region.leader ? 'leads' : peer.role];
  if (peer.state === 'down') words.push('not reachable');
  // The scheduler also counts a copy as pending if a new leader has not heard from it.
  // The state comes from the last heartbeat, so the peer may have caught up since.
  if (peer.state === 'pending' && peer.lag !== 0) words.push(peer.lag === null ? 'lag unknown' : 'waiting for a snapshot');
  if (peer.lag) words.push(`${entries(peer.lag)} behind`);
  return words.join(', ');
}

function key(bound, none = 'the beginning') {
  return bound === '' ? none : bound;
}

// The details of one region, with buttons in the playground.
export function details(box, region, view, control) {
  if (!region) {
    text(box, 'Select a region to see its peers.');
    box.dataset.shown = '';
    return;
  }
  const facts = `region ${region.id}  [${key(region.start)}, ${key(region.end, 'the end')})  epoch ${region.epoch}  ${size(region.size_mib)}`;
  // The field and the buttons stay while their region is selected, and keep their text and the focus.
  if (box.dataset.shown !== String(region.id)) {
    box.dataset.shown = region.id;
    box.replaceChildren(el('b'), el('span', { class: 'peers' }));
    if (control) box.append(el('span', { class: 'buttons leaders' }));
    if (control && !region.tail) box.append(splitField(control));
  }
  if (control) leaderButtons(box.querySelector('.leaders'), region, control);
  text(box.querySelector('b'), facts);
  keyed(box.querySelector('.peers'), region.peers, (peer) => peer.id, () => el('span', {}, el('i'), ' ', el('span'), '  '), (item, peer) => {
    drawPeer(item.querySelector('i'), peer, region);
    text(item.querySelector('span'), about(peer, region));
  });
}

function leaderButtons(box, region, control) {
  const voters = region.peers.filter((peer) => peer.role === 'voter');
  const makeButton = ({ store }) => control.button(`make store ${store} the leader`, `regions/${region.id}/transfer-leader/${store}`, `transfer-leader ${region.id} ${store}`);
  keyed(box, voters, (peer) => peer.store, makeButton, (button, peer) => {
    button.ariaDisabled = peer.store === region.leader;
  });
}

// The key may be in another region than the selected one. The result names the region that was split.
function splitField(control) {
  const at = el('input', { 'aria-label': 'split at this key', placeholder: 'any key' });
  const words = () => `split ${at.value.startsWith('-') ? '-- ' : ''}${quote(at.value || 'KEY')}`;
  const split = control.button('split its region', () => `split?key=${encodeURIComponent(at.value)}`, words);
  at.addEventListener('keydown', ({ key: pressed, isComposing }) => {
    if (pressed === 'Enter' && !isComposing) split.click();
  });
  return el('span', { class: 'buttons' }, at, split);
}
