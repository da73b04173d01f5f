//! Cuts a leader off while it has writes, and checks when their writers are answered.

use proto::raft_cmdpb::RaftRequestHeader;
use raftkv::callback::callback;
use raftkv::store::Request;
use raftkv::{Refusal, Store, cmd};
use standalone::Modify;
use standalone::engine::CF_DEFAULT;

use super::hostile_peer::create;
use super::world::{REGION, World};

/// Runs the world for two seconds. `cut_off` is a store whose messages are lost in both directions.
fn run(world: &mut World<Store>, cut_off: Option<u64>) {
    for _ in 0..40 {
        world.tick();
        while let Some(packet) = world.packets.pop_front() {
            let ends = [packet.message().from_peer, packet.message().to_peer];
            if ends.iter().flatten().all(|peer| Some(peer.store_id) != cut_off) {
                world.deliver(packet);
            }
        }
    }
}

#[test]
fn lost_writes_are_refused_although_no_new_write_takes_their_place() {
    let mut world = create(1);
    run(&mut world, None);
    assert!(world.members[0].store.peer().status().is_leader());
    let mut writers = [1, 2, 3].map(|key| {
        let put = Modify::Put { cf: CF_DEFAULT, key: vec![b'r', key], value: vec![key] };
        let header = RaftRequestHeader { region_id: REGION, ..Default::default() };
        let (callback, writer) = callback();
        let request = Request::Write(cmd::write_request(header, vec![put]), callback);
        world.members[0].store.request(request, 0, u64::MAX).unwrap();
        world.go_on(0);
        writer
    });

    run(&mut world, Some(1));
    assert!(!world.members[0].store.peer().status().is_leader());
    assert!(writers.iter_mut().all(|writer| writer.try_take().is_none()), "the result is open");

    // The new leader's first entry takes the place of the first write only.
    run(&mut world, None);
    for writer in &mut writers {
        let answer = writer.try_take().flatten();
        let is_stale =
            matches!(&answer, Some(Err(Refusal::Region(e))) if e.stale_command.is_some());
        assert!(is_stale, "{answer:?}");
    }
}
