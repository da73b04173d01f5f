//! The moves of a Raft group, and their words.

use std::fmt::{self, Display};

use proto::eraftpb::MessageType;

/// The form of each move, and its meaning. The book has the same table.
pub const HELP: &[(&str, &str)] = &[
    ("timeout NODE", "it stops waiting for a leader, and asks for votes"),
    ("heartbeat NODE", "a leader sends a round of heartbeats"),
    ("propose NODE [VALUE]", "a client asks a leader to store a value"),
    ("read NODE", "a client asks a leader for the last value"),
    (
        "deliver FROM TO [KIND] [N]",
        "the oldest such message arrives, or the Nth; the kinds are vote, append, heartbeat and snapshot",
    ),
    ("drop FROM TO [KIND] [N]", "that message is lost"),
    ("drop all", "all messages in flight are lost"),
    ("duplicate FROM TO [KIND] [N]", "the network makes a copy of that message"),
    (
        "run [NODE NODE...] [KIND]",
        "delivers until it is quiet: everything, or only among these nodes, or only this kind",
    ),
    ("cut NODE [NODE]", "all links of a node lose their messages, or one link does"),
    ("heal", "all links work again"),
    ("hold NODE", "its disk stops finishing writes"),
    ("finish NODE", "that disk finishes its oldest write"),
    ("release NODE", "that disk finishes all writes, and works normally again"),
    ("crash NODE", "it stops, and loses its unfinished writes"),
    ("restart NODE", "it starts from its disk; if it runs, it crashes first"),
    ("compact NODE", "it replaces its applied entries with a snapshot"),
    ("expect leader NODE", "of all running leaders, this one has the highest term; or none"),
    ("expect term NODE N", "checks its term"),
    ("expect commit NODE N", "checks its commit index"),
    ("expect log NODE [TERM...]", "checks the terms of its entries after the snapshot"),
    ("expect value NODE VALUE", "checks the last value that it has applied; or nothing"),
    ("expect read NODE VALUE", "checks the answer to its last read; or nothing, or unanswered"),
    ("nodes N", "at the start: the group has 1, 3 or 5 nodes"),
    ("stage STAGE", "at the start: uses your code up to 2aa, 2ab, 2ac or 2ca"),
    ("log NODE TERM...", "at the start: its disk has entries of these terms, which never fall"),
    ("large appends", "at the start: an append may carry more than one entry"),
];

/// The maximum length of the log with which a node starts.
const MAX_ENTRIES: usize = 100;

/// The last stage whose code is used.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stage {
    Elections,
    Log,
    Readys,
    Snapshots,
}

/// A request together with its answer. These names are the same on both tracks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Vote,
    Append,
    Heartbeat,
    Snapshot,
}

/// An event at one node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    Timeout,
    Heartbeat,
    Read,
    Hold,
    Finish,
    Release,
    Crash,
    Restart,
    Compact,
}

/// The fate of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fate {
    Deliver,
    Drop,
    Duplicate,
}

/// Gives each variant of an enum its word.
macro_rules! words {
    ($type:ident: $($variant:ident $word:literal),+) => {
        impl $type {
            pub const ALL: &[$type] = &[$($type::$variant),+];

            pub fn word(self) -> &'static str {
                match self { $($type::$variant => $word),+ }
            }

            pub fn parse(word: &str) -> Option<Self> {
                Self::ALL.iter().copied().find(|one| one.word() == word)
            }
        }
    };
}

words!(Stage: Elections "2aa", Log "2ab", Readys "2ac", Snapshots "2ca");
words!(Kind: Vote "vote", Append "append", Heartbeat "heartbeat", Snapshot "snapshot");
words!(Fate: Deliver "deliver", Drop "drop", Duplicate "duplicate");
words!(Action: Timeout "timeout", Heartbeat "heartbeat", Read "read", Compact "compact",
    Hold "hold", Finish "finish", Release "release", Crash "crash", Restart "restart");

impl Kind {
    pub fn of(message: MessageType) -> Option<Self> {
        Some(match message {
            MessageType::MsgRequestVote
            | MessageType::MsgRequestVoteResponse
            | MessageType::MsgRequestPreVote
            | MessageType::MsgRequestPreVoteResponse => Kind::Vote,
            MessageType::MsgAppend | MessageType::MsgAppendResponse => Kind::Append,
            MessageType::MsgHeartbeat | MessageType::MsgHeartbeatResponse => Kind::Heartbeat,
            MessageType::MsgSnapshot => Kind::Snapshot,
            _ => return None,
        })
    }

    /// Also accepts the plural, and the names that the board shows.
    fn guess(word: &str) -> Option<Self> {
        let stem = ["s", "resp", "answer"].iter().find_map(|end| word.strip_suffix(end));
        match stem.unwrap_or(word) {
            "requestvote" => Some(Kind::Vote),
            "accepted" | "refused" => Some(Kind::Append),
            stem => Kind::parse(stem),
        }
    }
}

/// One message in flight.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Pick {
    pub from: u64,
    pub to: u64,
    pub kind: Option<Kind>,
    /// Its place among the messages that fit. The oldest is 1.
    pub nth: usize,
}

/// A choice that comes before all other moves.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Setting {
    Nodes(u64),
    Stage(Stage),
    Log(u64, Vec<u64>),
    LargeAppends,
}

/// A move; see [`HELP`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Move {
    Set(Setting),
    At(u64, Action),
    Propose(u64, Option<String>),
    Message(Fate, Pick),
    DropAll,
    /// No nodes means all nodes.
    Run(Vec<u64>, Option<Kind>),
    Cut(u64, Option<u64>),
    Heal,
}

/// Reads `n1` or `1`.
pub fn node(word: &str) -> Option<u64> {
    word.strip_prefix('n').unwrap_or(word).parse().ok()
}

impl Move {
    /// Reads a move. It may name nodes that do not exist.
    pub fn parse(words: &[&str]) -> Option<Self> {
        Some(match *words {
            // `n1 timeout` is as good a guess as `timeout n1`.
            [id, verb, ref rest @ ..] if node(id).is_some() && node(verb).is_none() => {
                Move::parse(&[&[verb, id], rest].concat())?
            }
            ["nodes", size @ ("1" | "3" | "5")] => Move::Set(Setting::Nodes(size.parse().ok()?)),
            ["stage", stage] => Move::Set(Setting::Stage(Stage::parse(stage)?)),
            ["large", "appends"] => Move::Set(Setting::LargeAppends),
            ["log", id, ref terms @ ..] if terms.len() <= MAX_ENTRIES => {
                let term = |word: &&str| word.parse::<u16>().ok().filter(|t| *t > 0).map(u64::from);
                let terms = terms.iter().map(term).collect::<Option<Vec<_>>>();
                Move::Set(Setting::Log(node(id)?, terms.filter(|terms| terms.is_sorted())?))
            }
            ["time", "out", id] => Move::At(node(id)?, Action::Timeout),
            ["propose", id] => Move::Propose(node(id)?, None),
            ["propose", id, value] => Move::Propose(node(id)?, Some(value.into())),
            ["drop", "all"] => Move::DropAll,
            ["deliver", "all"] | ["run", "until", "quiet"] => Move::Run(Vec::new(), None),
            ["run", ref rest @ ..] => {
                let kind = rest.last().and_then(|word| Kind::guess(word));
                let ids = rest[..rest.len() - usize::from(kind.is_some())].iter();
                let ids = ids.map(|id| node(id)).collect::<Option<Vec<_>>>();
                Move::Run(ids.filter(|ids| ids.len() != 1)?, kind)
            }
            ["cut", id] => Move::Cut(node(id)?, None),
            ["cut", a, b] if node(a) != node(b) => Move::Cut(node(a)?, Some(node(b)?)),
            ["heal"] => Move::Heal,
            [action, id] => Move::At(node(id)?, Action::parse(action)?),
            [fate, from, to, ref rest @ ..] => {
                let kind = rest.first().and_then(|word| Kind::guess(word));
                let nth = match rest[usize::from(kind.is_some())..] {
                    [] => 1,
                    [nth] => nth.parse().ok().filter(|nth| *nth > 0)?,
                    _ => return None,
                };
                let pick = Pick { from: node(from)?, to: node(to)?, kind, nth };
                Move::Message(Fate::parse(fate)?, pick)
            }
            _ => return None,
        })
    }

    /// Returns the nodes that the move names.
    pub(crate) fn nodes(&self) -> Vec<u64> {
        match self {
            Move::Set(Setting::Log(id, _)) | Move::At(id, _) | Move::Propose(id, _) => vec![*id],
            Move::Message(_, pick) => vec![pick.from, pick.to],
            Move::Run(ids, _) => ids.clone(),
            Move::Cut(id, other) => [*id].into_iter().chain(*other).collect(),
            Move::Set(_) | Move::DropAll | Move::Heal => Vec::new(),
        }
    }
}

impl Display for Move {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Move::Set(Setting::Nodes(_)) => "nodes",
            Move::Set(Setting::Stage(_)) => "stage",
            Move::Set(Setting::Log(..)) => "log",
            Move::Set(Setting::LargeAppends) => "large appends",
            Move::At(_, action) => action.word(),
            Move::Propose(..) => "propose",
            Move::Message(fate, _) => fate.word(),
            Move::DropAll => "drop all",
            Move::Run(..) => "run",
            Move::Cut(..) => "cut",
            Move::Heal => "heal",
        })?;
        self.nodes().iter().try_for_each(|id| write!(f, " n{id}"))?;
        match self {
            Move::Set(Setting::Nodes(size)) => write!(f, " {size}"),
            Move::Set(Setting::Stage(stage)) => write!(f, " {}", stage.word()),
            Move::Set(Setting::Log(_, terms)) => terms.iter().try_for_each(|t| write!(f, " {t}")),
            Move::Propose(_, Some(value)) => write!(f, " {value}"),
            Move::Run(_, Some(kind)) => write!(f, " {}s", kind.word()),
            Move::Message(_, Pick { kind, nth, .. }) => {
                kind.iter().try_for_each(|kind| write!(f, " {}", kind.word()))?;
                if *nth > 1 { write!(f, " {nth}") } else { Ok(()) }
            }
            _ => Ok(()),
        }
    }
}
