//! Flow control: limits on the appends that a leader sends and on the proposals that it accepts.

use proto::eraftpb::MessageType;
use sim::failure::Outcome;

use crate::harness::messages;
use crate::harness::notation;
use crate::harness::protocol::RaftNode;
use crate::harness::world::{Lab, ScriptedPeers, Setup, World, expect};

holes::graded_tests!(RaftNode);

// graded: 2AB after 2AB.refused, chapter-2ab.md#how-much-to-send
/// An append holds at most `max_size_per_msg` bytes of entries, but always at least one entry if
/// any are missing.
///
/// So a follower that is far behind does not get the whole log in one message.
///
/// Hint: add entries while their encoded size fits. Always take the first one.
fn an_append_carries_no_more_than_its_limit(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let entries: Vec<_> = (1..=20).map(|i| messages::entry(i, 1, &[b'x'; 100])).collect();
    let setup = Setup::new(1, 3).entries(entries).with(|c| c.max_size_per_msg = 350);
    let mut node = lab.node(setup)?;
    let mut peers = ScriptedPeers::new(&[2, 3]);
    let mut sent = peers.elect(&mut node)?;
    sent.extend(node.offer(&[b'y'; 1000])?);
    sent.extend(peers.beats(&mut node, 30)?);
    for m in messages::of_kind(&sent, MessageType::MsgAppend) {
        let size: usize = m.entries.iter().map(prost::Message::encoded_len).sum();
        expect::that(
            m.entries.len() <= 1 || size <= 350,
            "an append is larger than its limit",
            "`max_size_per_msg` is 350, and each entry has at least 100 bytes",
            format!("{} has {size} bytes of entries", notation::message(m)),
        )?;
    }
    let why = "20 entries of 100 bytes and one of 1000 had to be sent, and thirty heartbeat intervals have passed";
    expect::that(
        peers.last(2) == 22 && peers.last(3) == 22,
        "a follower did not get all entries when appends were limited",
        why,
        format!("n2 has {} entries, n3 {}", peers.last(2), peers.last(3)),
    )
}

// graded: 2AB after 2AB.accepted, chapter-2ab.md#how-much-to-send
/// A leader has at most `max_inflight_msgs` unanswered appends to one follower.
///
/// So a follower that does not answer uses only a limited amount of memory. When it answers, it
/// gets the other entries.
///
/// Hint: store the last index of each append that you send, and remove it when it is acknowledged.
fn inflight_appends_are_limited(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).with(|c| c.max_inflight_msgs = 4))?;
    let mut peers = ScriptedPeers::new(&[2, 3]);
    peers.elect(&mut node)?;
    peers.beats(&mut node, 3)?;
    let mut sent = Vec::new();
    for _ in 0..30 {
        sent.extend(node.offer(b"some data")?);
    }
    let under_way = sent.iter().filter(|m| {
        m.msg.to == 2 && m.kind() == MessageType::MsgAppend && !m.msg.entries.is_empty()
    });
    let count = under_way.count();
    expect::that(
        count <= 4,
        "a follower has more unanswered appends than the limit",
        "`max_inflight_msgs` is 4; 30 proposals were made while n2 and n3 did not answer",
        format!("{count} appends with entries went to n2"),
    )?;
    peers.talk(&mut node, sent)?;
    peers.beats(&mut node, 5)?;
    let why = "n2 and n3 answered again, and five heartbeat intervals have passed";
    expect::commit(&mut node, 31, why)?;
    expect::that(
        peers.last(2) == 31 && peers.last(3) == 31,
        "a follower did not get the other entries after it had answered",
        why,
        format!("n2 has {} of 31 entries, n3 {}", peers.last(2), peers.last(3)),
    )?;
    for _ in 0..12 {
        let sent = node.offer(b"some data")?;
        peers.talk(&mut node, sent)?;
    }
    expect::that(
        peers.last(2) == 43 && peers.last(3) == 43,
        "a follower that answers every append did not get all entries",
        "twelve proposals were made, each was acknowledged before the next, and there was no heartbeat",
        format!("n2 has {} of 43 entries, n3 {}", peers.last(2), peers.last(3)),
    )
}

// graded: 2AB after 2AB.refused, chapter-2ab.md#proposals
/// A leader with too many uncommitted bytes refuses proposals, and accepts them again after its
/// entries are committed.
///
/// The limit is `max_uncommitted_size`. Without it, a leader whose followers are gone would fill
/// its memory.
///
/// Hint: add the size when you append, and subtract it when the entries are handed out as
/// committed.
fn proposals_beyond_the_limit_are_refused(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let setup =
        Setup::new(1, 3).with(|c| (c.max_uncommitted_size, c.max_size_per_msg) = (1000, 500));
    let mut node = lab.node(setup)?;
    let mut peers = ScriptedPeers::new(&[2, 3]);
    peers.elect(&mut node)?;
    peers.beats(&mut node, 3)?;
    let mut taken = 0;
    for _ in 0..10 {
        taken += u64::from(node.propose(&[b'x'; 400])?.is_ok());
        node.settle()?;
    }
    expect::that(
        (1..=3).contains(&taken),
        "a leader does not keep the limit on uncommitted proposals",
        "`max_uncommitted_size` is 1000; ten proposals of 400 bytes were made, and no follower answered",
        format!("{taken} of them were accepted"),
    )?;
    peers.beats(&mut node, 5)?;
    let why = format!("{taken} proposals waited, then n2 and n3 answered for five heartbeats");
    expect::commit(&mut node, 1 + taken, &why)?;
    let again = node.propose(&[b'x'; 400])?;
    expect::that(
        again.is_ok(),
        "proposals are still refused although everything is committed",
        why,
        format!("the next one was refused: {again:?}"),
    )
}

// graded: 2AB after 2AB.refused, chapter-2ab.md#proposals
/// A leader always accepts a proposal if no other one is waiting, if it has no data, or if all
/// waiting data stays within the limit.
///
/// Otherwise, a large proposal would never be accepted. One without data takes no room. Every other
/// proposal is refused.
///
/// Hint: refuse if other data is waiting, the proposal has data, and both together are *more* than
/// the limit.
fn a_single_proposal_is_always_accepted(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let limit = 1000;
    let rows: [(&[usize], bool); 5] = [
        (&[1500], true),
        (&[1500, 0], true),
        (&[600, 400], true),
        (&[600, 401], false),
        (&[600, 400, 1], false),
    ];
    for (sizes, taken) in rows {
        let setup =
            Setup::new(1, 3).with(|c| (c.max_uncommitted_size, c.max_size_per_msg) = (limit, 500));
        let mut node = lab.node(setup)?;
        let mut peers = ScriptedPeers::new(&[2, 3]);
        peers.elect(&mut node)?;
        peers.beats(&mut node, 3)?;
        let mut last = Ok(());
        for size in sizes {
            last = node.propose(&vec![b'x'; *size])?;
            node.settle()?;
        }
        expect::that(
            last.is_ok() == taken,
            format!(
                "the last proposal should have been {}",
                if taken { "accepted" } else { "refused" }
            ),
            format!(
                "`max_uncommitted_size` is {limit}; proposals of {sizes:?} bytes were made one by one, and no follower answered"
            ),
            format!("the last was {}", if last.is_ok() { "accepted" } else { "refused" }),
        )?;
    }
    Ok(())
}
