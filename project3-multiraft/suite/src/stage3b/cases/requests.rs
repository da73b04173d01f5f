//! Requests on every small case.
//!
//! The answer depends on the peer's role, on the command, and on the epoch, the peer and the term
//! in the header. The cases take turns on one region.

use proto::eraftpb::ConfChangeType::{AddLearnerNode, RemoveNode};
use proto::metapb::{Peer, Region};
use proto::raft_cmdpb::{
    AdminCmdType, AdminRequest, CompactLogRequest, RaftCmdRequest, RaftRequestHeader,
    TransferLeaderRequest,
};
use sim::cluster::protocol::{Cluster, RegionView};
use sim::failure::Outcome;
use sim::harness::Run;

use super::{LEARNER, STRANGER, SUCCESSOR};
use crate::harness::store::cases::{Call, Case, Check, Checks, SharedStore, Slot, check_all};
use crate::harness::store::script::{LEADER, ME, OTHER, PARENT};
use crate::harness::store::test_cluster::{CommandOutcome, change_command, epoch, put_command};

holes::graded_tests!(Cluster);

#[derive(Clone, Copy, PartialEq)]
enum Command {
    Put,
    PutOutside,
    Change,
    InvalidChange,
    /// A transfer to the leader itself, after which the region goes on serving.
    Transfer,
    Compact,
    Unsupported,
}

#[derive(Clone, Copy, PartialEq)]
enum Epoch {
    Current,
    Missing,
    OldMembers,
    NewerMembers,
    OldRange,
    NewerRange,
    /// Both counters are old.
    Old,
}

/// The peer and the term in a header.
#[derive(Clone, Copy, PartialEq)]
enum Address {
    Missing,
    Right,
    OtherPeer,
    OldTerm,
}

#[derive(Clone, Copy)]
struct Request {
    members: &'static [Peer],
    leads: bool,
    command: Command,
    epoch: Epoch,
    address: Address,
}

impl Request {
    fn header(self, peer: &RegionView) -> RaftRequestHeader {
        let (conf_ver, version) = peer.epoch;
        let region_epoch = match self.epoch {
            Epoch::Current => Some(epoch(conf_ver, version)),
            Epoch::Missing => None,
            Epoch::OldMembers => Some(epoch(conf_ver.saturating_sub(1), version)),
            Epoch::NewerMembers => Some(epoch(conf_ver.saturating_add(1), version)),
            Epoch::Old => Some(epoch(conf_ver.saturating_sub(1), version.saturating_sub(1))),
            Epoch::OldRange => Some(epoch(conf_ver, version.saturating_sub(1))),
            Epoch::NewerRange => Some(epoch(conf_ver, version.saturating_add(1))),
        };
        let (peer, term) = match self.address {
            Address::Missing => (None, 0),
            Address::Right => (Some(ME), peer.term),
            Address::OtherPeer => (Some(SUCCESSOR), 0),
            Address::OldTerm => (Some(ME), peer.term.saturating_sub(1)),
        };
        RaftRequestHeader { region_id: PARENT, region_epoch, peer, term, ..Default::default() }
    }

    fn request(self, peer: &RegionView) -> RaftCmdRequest {
        let header = self.header(peer);
        let mut admin = AdminRequest::default();
        match self.command {
            Command::Put => return put_command(header, b"k", b"1"),
            Command::PutOutside => return put_command(header, b"x", b"1"),
            Command::Change => {
                let kind = if peer.learners.is_empty() { AddLearnerNode } else { RemoveNode };
                return change_command(header, kind, LEARNER);
            }
            Command::InvalidChange => return change_command(header, RemoveNode, STRANGER),
            Command::Transfer => {
                admin.set_cmd_type(AdminCmdType::TransferLeader);
                let transfer = TransferLeaderRequest { peer: Some(ME), peers: Vec::new() };
                admin.transfer_leader = Some(transfer);
            }
            Command::Compact => {
                admin.set_cmd_type(AdminCmdType::CompactLog);
                let (compact_index, compact_term) = peer.truncated;
                let compact = CompactLogRequest { compact_index, compact_term };
                admin.compact_log = Some(compact);
            }
            Command::Unsupported => {}
        }
        RaftCmdRequest { header: Some(header), admin_request: Some(admin), ..Default::default() }
    }

    fn has_wrong_epoch(self) -> bool {
        let changes_members = matches!(self.command, Command::Change | Command::InvalidChange);
        match self.epoch {
            Epoch::Current | Epoch::Missing => false,
            Epoch::OldMembers | Epoch::NewerMembers => changes_members,
            Epoch::OldRange | Epoch::NewerRange | Epoch::Old => true,
        }
    }

    /// Returns true if `EpochNotMatch` is a right answer. Any admin command may get it for another
    /// `conf_ver`.
    fn may_mismatch(self) -> bool {
        let is_admin = !matches!(self.command, Command::Put | Command::PutOutside);
        let has_other_members = matches!(self.epoch, Epoch::OldMembers | Epoch::NewerMembers);
        self.has_wrong_epoch() || (is_admin && has_other_members)
    }

    fn fails_a_check(self) -> bool {
        let is_misaddressed = matches!(self.address, Address::OtherPeer | Address::OldTerm);
        let is_outside = self.command == Command::PutOutside;
        !self.leads || is_misaddressed || is_outside || self.has_wrong_epoch()
    }

    fn is_invalid(self) -> bool {
        matches!(self.command, Command::InvalidChange | Command::Unsupported)
    }

    fn is_acceptable(self) -> bool {
        !self.fails_a_check() && !self.is_invalid()
    }

    /// Returns true if an answer names one of the reasons to refuse this request.
    fn is_refused_by(self, answer: &CommandOutcome) -> bool {
        let CommandOutcome::Region(error) = answer else {
            return self.is_invalid() && matches!(answer, CommandOutcome::Refused(_));
        };
        (error.not_leader.is_some() && !self.leads)
            || (error.mismatch_peer_id.is_some() && self.address == Address::OtherPeer)
            || (error.stale_command.is_some() && self.address == Address::OldTerm)
            || (error.epoch_not_match.is_some() && self.may_mismatch())
            || (error.key_not_in_region.is_some() && self.command == Command::PutOutside)
    }
}

impl Case for Request {
    /// The last index of the log before the request.
    type Moment = u64;

    fn regions(group: &[Self]) -> Vec<Region> {
        vec![Slot::FIRST.region(PARENT, ["c", "p"], group[0].members)]
    }

    fn play(group: &[Self], store: &mut SharedStore, checks: &mut Checks<Self>) -> Outcome {
        if group[0].leads {
            store.elect()?;
        }
        for &case in group {
            let peer = store.peer(PARENT);
            store.forget_effects();
            store.request(&case.request(&peer));
            store.settle()?;
            store.judge(checks, (Slot::FIRST, case), peer.last)?;
        }
        Ok(())
    }
}

fn has_same_log(call: &Call<Request>) -> bool {
    call.peer(PARENT).is_some_and(|peer| peer.last == call.moment)
}

fn is_refused(call: &Call<Request>) -> bool {
    has_same_log(call) && call.case.is_refused_by(&call.seen.answers[0])
}

fn is_served(call: &Call<Request>) -> bool {
    matches!(call.seen.answers[0], CommandOutcome::Done(_))
}

const PROPOSING: [Check<Request>; 5] = [
    Check::new(
        "3B.propose",
        "Returns `None` if it was accepted, otherwise the write with the reason. ... A request \
         that fails a check of this module's table (`Peer::check`) does not enter the log.",
        |call| call.case.fails_a_check().then(|| is_refused(call)),
    ),
    Check::new(
        "3B.propose",
        "... does not enter the log. Neither does an admin command that is invalid for the \
         current region (`RegionAdmin::check_at`).",
        |call| call.case.is_invalid().then(|| is_refused(call)),
    ),
    Check::new(
        "3B.propose",
        "A client without a region map names no epoch. Its writes and admin commands are served.",
        |call| {
            let applies = call.case.is_acceptable() && call.case.epoch == Epoch::Missing;
            applies.then(|| is_served(call))
        },
    ),
    Check::new(
        "3B.propose",
        "Proposes a write or an admin command to the peer of its region.",
        |call| {
            let is_excused = call.case.may_mismatch() && is_refused(call);
            call.case.is_acceptable().then(|| is_served(call) || is_excused)
        },
    ),
    Check::new(
        "3B.propose",
        "... `TransferLeader` (`hand_over`) are not normal entries.",
        |call| (call.case.command == Command::Transfer).then(|| has_same_log(call)),
    ),
];

// graded: 3B after 3B.admit, chapter-3b.md#serve, since 0.1.18
/// A store keeps the contract of `propose` in every small case.
///
/// A single voter, a leader and a follower get writes and admin commands. Their headers have a
/// right, a wrong or no epoch, peer and term. A refusal may name any reason that applies.
///
/// Hint: does each kind of command take the same checks, with and without an epoch?
fn every_small_request_keeps_the_contract(run: &mut Run<'_, Cluster>) -> Outcome {
    use Command::{Change, Compact, InvalidChange, Put, PutOutside, Transfer, Unsupported};
    use Epoch::{Current, Missing, NewerMembers, NewerRange, Old, OldMembers, OldRange};
    let three: &[Peer] = &[LEADER, ME, OTHER];
    let mut groups = Vec::new();
    for (members, leads) in [(&[ME][..], true), (three, true), (three, false)] {
        let mut group = Vec::new();
        for address in [Address::Missing, Address::Right, Address::OtherPeer, Address::OldTerm] {
            for epoch in [Current, Missing, OldMembers, NewerMembers, OldRange, NewerRange, Old] {
                for command in
                    [Put, PutOutside, Change, InvalidChange, Transfer, Compact, Unsupported]
                {
                    group.push(Request { members, leads, command, epoch, address });
                }
            }
        }
        groups.push(group);
    }
    check_all(run, &PROPOSING, &groups)
}
