//! A snapshot depends on which column families have data, on the size of its parts, on the apply
//! state, and on the roles of the members.

use proto::eraftpb::{ConfChangeType, Snapshot};
use proto::metapb::{Peer, PeerRole};
use proto::raft_cmdpb::{AdminCmdType, AdminRequest, ChangePeerRequest};
use proto::raft_serverpb::RaftSnapshotData;
use serde_bytes::ByteBuf;
use sim::contract::{Check, Checks};
use sim::failure::Outcome;

use crate::harness::cases::Place;
use crate::harness::unit::bench::{Bench, INIT, Tester};
use crate::harness::unit::describe::{apply_state, raft_state};
use crate::harness::unit::messages::{admin, put_engine_keys};
use crate::harness::unit::protocol::{ApplyState, Dump, Entry, Input, Parts, show_pairs};
use crate::stage2cb::unit::build::{label, pairs};

holes::graded_tests!(Parts);

pub(super) const FAMILIES: [&str; 3] = ["default", "lock", "write"];

/// The bytes of a part before its body: its number, the number of parts, and a checksum.
const PART_HEADER: usize = 12;

/// Returns an entry that sets these engine keys in each of these column families.
pub(super) fn fill((index, term): Place, families: &[&str], keys: &[&str], value: &str) -> Entry {
    let puts: Vec<_> =
        families.iter().flat_map(|family| keys.iter().map(|key| (*family, *key, value))).collect();
    put_engine_keys(index, term, &puts)
}

/// Returns an entry that adds a learner with this id.
fn add_learner((index, term): Place, id: u64) -> Entry {
    let peer = Peer { id, store_id: id, role: PeerRole::Learner.into() };
    let change_type = ConfChangeType::AddLearnerNode.into();
    let request = AdminRequest {
        cmd_type: AdminCmdType::ChangePeer.into(),
        change_peer: Some(ChangePeerRequest { change_type, peer: Some(peer) }),
        ..Default::default()
    };
    admin(index, term, request)
}

/// One call of `build`, with the state of its peer.
pub(super) struct Built {
    voters: Vec<u64>,
    learners: Vec<u64>,
    pub(super) peer: Dump,
    pub(super) snapshot: Snapshot,
    pub(super) data: RaftSnapshotData,
    pub(super) parts: Vec<ByteBuf>,
}

impl Built {
    pub(super) fn new(
        bench: &mut Bench<'_, '_>,
        voters: u64,
        learners: &[u64],
        part_bytes: usize,
    ) -> Outcome<Built> {
        let peer = bench.dump()?;
        let voters: Vec<u64> = (1..=voters).collect();
        let state = show_peer(&peer);
        bench.begin_case(format!("voters={voters:?} learners={learners:?}; peer 1 is {state}"));
        let (snapshot, data) = label(&bench.build(part_bytes)?)?;
        Ok(Built {
            voters,
            learners: learners.to_vec(),
            peer,
            snapshot,
            data,
            parts: bench.parts()?,
        })
    }

    /// Returns the bodies of one column family together.
    fn file(&self, family: u8) -> Vec<u8> {
        let bodies = self.parts.iter().filter_map(|part| part.get(PART_HEADER..));
        bodies.filter(|body| body.first() == Some(&family)).collect::<Vec<_>>().concat()
    }

    pub(super) fn size(&self) -> u64 {
        (0..3).map(|family| self.file(family).len() as u64).sum()
    }

    /// Returns the number of parts that each part states.
    fn stated_counts(&self) -> Vec<usize> {
        let count = |part: &ByteBuf| Some(u32::from_be_bytes(part.get(4..8)?.try_into().ok()?));
        self.parts.iter().map(|part| count(part).unwrap_or(0) as usize).collect()
    }

    fn show(&self) -> String {
        let metadata = self.snapshot.metadata.clone().unwrap_or_default();
        let files = self.data.meta.clone().unwrap_or_default().cf_files;
        let members = metadata.conf_state.unwrap_or_default();
        let files: Vec<String> =
            files.iter().map(|file| format!("{}={}", file.cf, file.size)).collect();
        format!(
            "the label has {}@{}, voters={:?} learners={:?}, file_size={} and the sizes [{}]; the \
             number of parts is {}, and they state {:?}; their bodies have {:?} bytes for each \
             column family",
            metadata.index,
            metadata.term,
            members.voters,
            members.learners,
            self.data.file_size,
            files.join(" "),
            self.parts.len(),
            self.stated_counts(),
            [0, 1, 2].map(|family| self.file(family).len()),
        )
    }
}

/// Formats all state of a peer in `kv.redb`.
pub(super) fn show_peer(peer: &Dump) -> String {
    let apply = peer.apply.as_ref().map_or("no apply state".into(), apply_state);
    let copy = peer.copy.as_ref().map_or("none".into(), raft_state);
    let (state, staged) = (&peer.peer, peer.staged);
    let data = show_pairs(&peer.pairs);
    format!("{state}, {apply}, the copy: {copy}, {staged} staged parts, the data [{}]", data.trim())
}

const CHECKS: [Check<Built>; 5] = [
    Check::new("2CB.snap_build", "The label and the parts describe one moment", |call| {
        Some(pairs(&call.parts).as_ref() == Some(&call.peer.pairs))
    }),
    Check::new(
        "2CB.snap_build",
        "Its `SnapshotMetadata` has the members, and the index and term of the last applied entry. \
         ... Each member keeps its role",
        |call| {
            let metadata = call.snapshot.metadata.clone().unwrap_or_default();
            let mut members = metadata.conf_state.unwrap_or_default();
            members.voters.sort_unstable();
            let has_members = members.voters == call.voters && members.learners == call.learners;
            Some(has_members && (metadata.index, metadata.term) == call.peer.apply?.commit)
        },
    ),
    Check::new(
        "2CB.snap_build",
        "Its data is an encoded `RaftSnapshotData` with the region, the `VERSION`, and the total \
         size of all bodies as `file_size`.",
        |call| {
            let peers = call.data.region.as_ref().map(|region| region.peers.len());
            let members = call.voters.len() + call.learners.len();
            let has_size = call.data.file_size == call.size();
            Some(peers == Some(members) && call.data.version != 0 && has_size)
        },
    ),
    Check::new(
        "2CB.snap_build",
        "one `SnapshotCfFile` for each of `DATA_CFS`, in this order. Each has the name, and the \
         size and CRC-32 (`crc32fast`) of the bodies together.",
        |call| {
            let files = call.data.meta.clone().unwrap_or_default().cf_files;
            let stated = files.iter().map(|file| (file.cf.as_str(), file.size, file.checksum));
            Some(stated.eq(FAMILIES.into_iter().zip(0..).map(|(name, family)| {
                let file = call.file(family);
                (name, file.len() as u64, crc32fast::hash(&file))
            })))
        },
    ),
    Check::new("2CB.snap_build", "Each part states the number of parts", |call| {
        Some(call.stated_counts().iter().all(|count| *count == call.parts.len()))
    }),
];

const REFUSALS: [Check<bool>; 1] = [Check::new(
    "2CB.snap_build",
    "Also fails ... if the peer is not `Normal`, because its data is then incomplete.",
    |is_refused| Some(*is_refused),
)];

// graded: 2CB after 2CB.snap_build, chapter-2c.md#building-a-snapshot, since 0.1.19
/// A snapshot and its label keep the contract, in every small case.
///
/// The test goes through regions with data in none, some or all column families, in one part or in
/// several. Their logs are truncated up to an older entry, or up to the applied one. The last
/// region has a learner.
///
/// Hint: the label must describe exactly the bodies that `next_body` returns, even an empty one.
fn every_small_snapshot_keeps_the_contract(run: &mut Tester<'_>) -> Outcome {
    let mut checks = Checks::new(&CHECKS);
    let mut refusals = Checks::new(&REFUSALS);
    let mut bench = Bench::new(run)?;
    let mut count = 0;
    let mut last = INIT;
    // A region gains the column families one by one. These orders pass through all subsets.
    let orders: [(u64, &[&str]); 3] =
        [(3, &["default", "lock", "write"]), (1, &["lock", "write"]), (3, &["write", "default"])];
    for (members, families) in orders {
        bench.begin_case("both files are empty");
        bench.reopen([Vec::new(), Vec::new()])?;
        bench.done(Input::Create((1..=members).collect()))?;
        bench.open()?;
        for filled in 0..=families.len() {
            last = (INIT.0 + 1 + filled as u64, 6 + filled as u64);
            bench.apply(vec![fill(last, &families[..filled], &["pa", "ra", "rb", "xa"], "1")])?;
            bench.done(Input::PutApplying)?;
            bench.begin_case(format!(
                "the peer is Applying, with data in {:?}",
                &families[..filled]
            ));
            let is_refused = bench.may_stop(Input::Build(1))?.is_err();
            refusals.judge(&is_refused, || "it returns a snapshot".into())?;
            bench.done(Input::Create((1..=members).collect()))?;
            for truncated in [INIT, (last.0 - 1, last.1 - 1), last] {
                let state = ApplyState { applied: last.0, truncated, commit: last };
                bench.done(Input::PutApplyState(state))?;
                for part_bytes in [1 << 20, 20, 1] {
                    count += 1;
                    let call = Built::new(&mut bench, members, &[], part_bytes)?;
                    checks.judge(&call, || call.show())?;
                }
            }
        }
    }
    bench.apply(vec![add_learner((last.0 + 1, last.1), 4)])?;
    count += 1;
    let call = Built::new(&mut bench, 3, &[4], 1 << 20)?;
    checks.judge(&call, || call.show())?;
    refusals.finish(count)?;
    checks.finish(count)
}
