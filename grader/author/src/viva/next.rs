//! *What is sent next?* Runs a passing test with a trace, and stops it where a request arrives.
//!
//! The sheet must have all that decides the answer, and the student's own code must decide it. Both
//! hold only for the [`REQUESTS`] of Raft's directed tests. The traces of a store show its Raft's
//! messages, which other stages answer. A leader's next message depends on ticks and proposals,
//! which no trace has.

use std::collections::BTreeMap;

use anyhow::{Result, bail};
use grader::grading::grade::Programs;
use grader::grading::verdict::Status;
use grader::model::course::Test;
use sim_base::cluster::protocol::NodeId;
use sim_base::trace::{self, Event, Line};

use super::{Exam, Question};

/// The number of messages to show, up to the request.
const SHOWN: usize = 6;

/// The number of tests to try for a trace. Many have no such request, and each takes milliseconds.
const TRIES: usize = 30;

/// A request whose response depends only on the receiver's term, vote, leader, log and commit index.
struct Request {
    /// The stage that handles it.
    stage: &'static str,
    /// Its kind, and that of a response. The track has other names for some.
    kinds: &'static [(&'static str, &'static str)],
    /// The parts of a full reason, for the examiner.
    reason: &'static str,
}

const REQUESTS: [Request; 2] = [
    Request {
        stage: "2AA",
        kinds: &[("Vote", "VoteResp"), ("RequestVote", "Vote")],
        reason: "A full reason names the checks that decide here. An older term is refused, and a \
            newer one clears the vote. A node refuses if it has voted for another node in the term, \
            or knows its leader. It also refuses if its own last entry is later than `last`, by \
            term and then by index.",
    },
    Request {
        stage: "2AB",
        kinds: &[("Append", "AppendResp"), ("Append", "Accepted"), ("Append", "Refused")],
        reason: "A full reason names the checks that decide here. An older term is refused. If the \
            log has the entry `base`, the node accepts, and names the append's last index. If \
            `base` is below its commit index, it may name that index instead. Otherwise it refuses, \
            and names `base`. The exact hint of a refusal is not needed.",
    },
];

pub(super) fn ask(exam: &Exam<'_>) -> Result<Question> {
    let stage_of = |request: &Request| {
        let stage = exam.own.iter().map(|own| own.stage).find(|s| s.id == request.stage)?;
        exam.given.among([stage]).is_empty().then_some(stage)
    };
    let mut fitting: Vec<_> = REQUESTS.iter().filter_map(|r| Some((r, stage_of(r)?))).collect();
    let at = exam.draw(1, fitting.len());
    fitting.rotate_left(at);
    for (request, stage) in fitting {
        let Some(programs) = (exam.build)(stage, exam.sources)? else { continue };
        let mut tests: Vec<&Test> = stage.tests.iter().filter(|test| test.seeds <= 1).collect();
        for attempt in 0..TRIES.min(tests.len()) as u64 {
            let test = tests.swap_remove(exam.draw(1 + (attempt << 8), tests.len()));
            if let Some(question) = question(request, test, &traced(exam, &programs, test)) {
                return Ok(question);
            }
        }
    }
    bail!("no passing test has a request for a vote or an append that the written holes answer");
}

/// Returns the trace of a test. It is empty unless the test passes.
fn traced(exam: &Exam<'_>, programs: &Programs, test: &Test) -> Vec<Line> {
    let file = exam.workspace.scratch().join("viva-trace.jsonl");
    let mut job = programs.job(&test.name, vec![1]);
    job.trace = Some(file.clone());
    exam.progress.begin(&test.name);
    let outcome = exam.runner.one(&job);
    exam.progress.end(&test.name);
    let text = std::fs::read_to_string(&file).unwrap_or_default();
    let _ = std::fs::remove_file(&file);
    if outcome.status == Status::Pass { trace::parse(&text) } else { Vec::new() }
}

/// Asks about the last request that the trace can explain. Earlier ones often only set the scene.
fn question(request: &Request, test: &Test, lines: &[Line]) -> Option<Question> {
    let stop = (0..lines.len()).rev().find_map(|at| Stop::at(request, lines, at))?;
    let Stop { node, arrival, response } = stop;
    let told = trace::render(lines);
    let is_shown = |at: &usize| match lines[*at].event {
        Event::Send { n, .. } | Event::Deliver { n, .. } => n == node,
        _ => false,
    };
    let messages: Vec<usize> = (0..arrival).filter(is_shown).collect();
    let earlier = &messages[messages.len().saturating_sub(SHOWN - 1)..];
    let mut show: Vec<String> = earlier.iter().map(|at| told[*at].clone()).collect();
    show.extend((!earlier.is_empty()).then(String::new));
    show.extend(describe(node, &lines[..arrival])?);
    show.extend([String::new(), told[arrival].clone(), String::new()]);
    show.push("n1@3 is node 1 in term 3. In a log or a message, 5@3 is entry 5, of term 3.".into());
    show.push(
        "base= is the entry before the new ones. ok= accepts up to an index, no= refuses a base."
            .into(),
    );
    Some(Question {
        ask: format!(
            "These are the last messages of n{node} in a run of your code, with its state before the last one. What does n{node} send next, to whom, and why?"
        ),
        show,
        answer: vec![
            "This was tested. The node sends:".to_owned(),
            format!("  {}", told[response]),
            request.reason.to_owned(),
            "To see the whole run in the student's workspace:".to_owned(),
            format!("  cargo grade view {} --seed 1", test.name),
        ],
    })
}

/// A request and its response, by their places in a trace.
#[derive(Clone, Copy)]
struct Stop {
    node: NodeId,
    arrival: usize,
    response: usize,
}

impl Stop {
    /// Returns the stop if a request arrives in this line, and the node sends only its response
    /// before the next message arrives.
    fn at(request: &Request, lines: &[Line], arrival: usize) -> Option<Stop> {
        let Event::Deliver { n: node, id } = lines[arrival].event else { return None };
        let (sender, asked) = lines[..arrival].iter().find_map(|line| match &line.event {
            Event::Send { n, id: sent, kind, .. } if *sent == id => Some((*n, kind.as_str())),
            _ => None,
        })?;
        let mut own = (arrival + 1..lines.len()).filter(|at| lines[*at].event.node() == Some(node));
        let is_message = |at: &usize| {
            matches!(
                lines[*at].event,
                Event::Send { .. } | Event::Deliver { .. } | Event::Crash { .. }
            )
        };
        let response = own.find(is_message)?;
        let Event::Send { to, kind, .. } = &lines[response].event else { return None };
        let is_response = *to == sender && request.kinds.contains(&(asked, kind));
        (is_response && is_settled(node, &lines[..arrival])).then_some(Stop {
            node,
            arrival,
            response,
        })
    }
}

/// Returns true if the node has acted on its last message. Until then, the trace lacks its new log,
/// and its next response may be for that message.
fn is_settled(node: NodeId, lines: &[Line]) -> bool {
    let own = lines.iter().filter(|line| line.event.node() == Some(node));
    let mut events = own.map(|line| &line.event).filter(|e| !matches!(e, Event::State { .. }));
    !matches!(events.next_back(), Some(Event::Deliver { .. }))
}

/// Describes the state of a node at the end of these lines.
fn describe(node: NodeId, lines: &[Line]) -> Option<[String; 2]> {
    let name = |id: u64| if id == 0 { "none".to_owned() } else { format!("n{id}") };
    let (mut entries, mut found) = (BTreeMap::new(), None);
    for line in lines.iter().filter(|line| line.event.node() == Some(node)) {
        if let Event::State { role, term, vote, leader, commit, truncated, kept, log, .. } =
            &line.event
        {
            entries.retain(|index, _| index <= kept && *index > truncated.0);
            entries.extend(log.iter().copied());
            let (vote, leader) = (name(*vote), name(*leader));
            let state =
                format!("{role}, term {term}, vote {vote}, leader {leader}, commit {commit}");
            found = Some((state, *truncated));
        }
    }
    let (state, (index, term)) = found?;
    let entries: Vec<String> =
        entries.iter().map(|(index, term)| format!("{index}@{term}")).collect();
    let snapshot =
        if index == 0 { String::new() } else { format!(", after a snapshot up to {index}@{term}") };
    let log = format!("its log: [{}]{snapshot}", entries.join(" "));
    Some([format!("n{node} now: {state}"), log])
}
