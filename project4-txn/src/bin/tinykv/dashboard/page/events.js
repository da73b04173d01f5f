// Describes the changes between two views.
import { condition, works } from './stores.js';

export function compare(before, after) {
  const said = [];
  const say = (words, bad = false) => said.push({ words, bad });
  const old = new Map(before.regions.map((region) => [region.id, region]));
  for (const region of after.regions) {
    const was = old.get(region.id);
    old.delete(region.id);
    if (!was) created(region, before, after, say);
    else changed(was, region, say);
  }
  // On a store's own page, regions can disappear.
  for (const gone of old.values()) say(`region ${gone.id} is no longer on this store`);
  const known = new Map(before.stores.map((store) => [store.id, store]));
  for (const store of after.stores) {
    const was = known.get(store.id);
    known.delete(store.id);
    if (!was) say(`store ${store.id} has joined`);
    else if (condition(was) !== condition(store))
      say(`store ${store.id}: ${condition(was)}, now ${condition(store)}`, !works(store));
  }
  for (const gone of known.values()) say(`store ${gone.id} was removed from the cluster`);
  for (const [a, b] of after.links) if (!has(before.links, a, b)) say(`the link between stores ${a} and ${b} is cut`, true);
  for (const [a, b] of before.links) if (!has(after.links, a, b)) say(`the link between stores ${a} and ${b} is restored`);
  return said;
}

function has(links, a, b) {
  return links.some(([c, d]) => a === c && b === d);
}

function created(region, before, after, say) {
  // The left part of a split is the new region. Its right neighbour existed before.
  const right = after.regions.find((other) => other.start === region.end && region.end !== '');
  const was = right && before.regions.find((other) => other.id === right.id);
  if (was && was.start !== right.start) say(`region ${right.id} was split at ${right.start}: the left part is region ${region.id}`);
  else say(`region ${region.id} is new, from ${region.start || 'the beginning'}`);
}

function changed(was, region, say) {
  if (was.leader !== region.leader) {
    const former = was.leader || was.deadLeader;
    if (region.leader === 0) say(`region ${region.id}: no known leader`, true);
    else if (!former || former === region.leader) say(`region ${region.id}: store ${region.leader} leads`);
    else say(`region ${region.id}: store ${former} led, now store ${region.leader}`);
  }
  const old = new Map(was.peers.map((peer) => [peer.id, peer]));
  for (const peer of region.peers) {
    const before = old.get(peer.id);
    old.delete(peer.id);
    if (!before) say(`region ${region.id}: new copy on store ${peer.store}, as a ${peer.role}`);
    else if (before.role !== peer.role) say(`region ${region.id}: the copy on store ${peer.store} is now a ${peer.role}`);
    else if (before.state !== 'down' && peer.state === 'down') say(`region ${region.id}: the leader cannot reach store ${peer.store}`, true);
  }
  for (const gone of old.values()) say(`region ${region.id}: the copy on store ${gone.store} was removed`);
}
