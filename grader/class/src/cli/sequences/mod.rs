//! Checks that no sequence of an instructor's steps changes a grade in silence.
//!
//! A report folder carries records and decisions from one run to the next. So each run can be right
//! by itself, and the upload still wrong. These tests change the [`facts`] of a semester in many
//! orders, and compare each upload with a [`model`] of what the [`instructor`] expects.
//!
//! After each run, every cell has the model's number, or it stays and is listed for review. Or the
//! run has stopped, and has named the cause. A review or a stop for which nothing has changed is a
//! fault, too, because a program that refuses everything would pass otherwise. [`advice`] then does
//! what the messages say.
//!
//! The [`program`] is the real one, from its command line to its files. Only the builds and the
//! tests of submissions are replaced. Each command runs in a new place, so every step also moves
//! the assignment's folder. [`falls`], [`forgotten`], [`guards`], [`messages`], [`platforms`],
//! [`shards`], [`teams`] and [`releases`] test single cases that the model has no facts for.

mod advice;
mod facts;
mod falls;
mod folder;
mod forgotten;
mod guards;
mod instructor;
mod messages;
mod model;
mod platforms;
mod program;
mod releases;
mod shards;
mod teams;

use std::thread;

use sim_base::rng::Rng;

use facts::{BO, CY, DI, ED, FLO, NAMES, Omission, Points, Table};
use instructor::{Fault, Instructor, Step};
use model::Run;
use program::Program;

const GRADE: Step = Step::Run(Run::Grade);
const UPLOAD: Step = Step::Run(Run::Upload);
const PASS: [Step; 2] = [Step::Pass(Table::Overrides), Step::Pass(Table::Penalties)];

/// The steps to a first upload without a review, which has each kind of decision.
const DECIDE: [Step; 12] = [
    GRADE,
    Step::EnterMark(FLO),
    GRADE,
    Step::Write(CY, Points::Score(0)),
    Step::Write(DI, Points::Score(4000)),
    Step::Accept(ED),
    Step::Write(FLO, Points::Keep),
    Step::Write(BO, Points::Penalty(500)),
    Step::Write(DI, Points::Penalty(500)),
    PASS[0],
    PASS[1],
    UPLOAD,
];

/// Returns each kind of event, as its steps for these students.
fn events(students: &[usize]) -> Vec<Vec<Step>> {
    let each = |step: fn(usize) -> Step| Vec::from_iter(students.iter().copied().map(step));
    let passed = |steps: Vec<Step>| [steps, PASS.into()].concat();
    vec![
        each(Step::HandIn),
        [each(Step::HandIn), each(Step::TypeDays)].concat(),
        each(Step::Mail),
        each(Step::Download),
        each(Step::Withdraw),
        vec![Step::SwapTeams],
        vec![Step::Import],
        each(Step::EnterMark),
        each(Step::ClearMark),
        vec![Step::DropTest],
        vec![Step::RaiseVersion],
        each(Step::Reword),
        PASS.into(),
        passed(each(|at| Step::Write(at, Points::Score(4000)))),
        passed(each(|at| Step::Write(at, Points::Keep))),
        passed(each(Step::Accept)),
        passed(each(|at| Step::Delete(Table::Overrides, at))),
        each(|at| Step::Write(at, Points::Penalty(300))),
    ]
}

/// Returns the events in which a file or a typed cell goes astray.
fn mishaps() -> Vec<Vec<Step>> {
    let omissions =
        [Omission::Columns, Omission::BosDays, Omission::BosExtension, Omission::Groups];
    let mut mishaps = omissions.map(|omission| vec![Step::Export(Some(omission))]).to_vec();
    mishaps.push(Table::ALL.map(Step::Rename).into());
    mishaps.push([Table::ALL.map(Step::Rename), PASS].concat());
    mishaps.extend(Table::ALL.map(|table| vec![Step::PassAnother(table, DI)]));
    mishaps.extend([vec![Step::RaiseMaximum], vec![Step::LowerMaximum]]);
    mishaps.push(vec![Step::BeginSection(DI), GRADE, Step::EndSection]);
    mishaps
}

fn everything() -> Vec<Vec<Step>> {
    [events(&Vec::from_iter(0..NAMES.len())), mishaps()].concat()
}

/// Checks the cases side by side, and fails with all their faults.
#[track_caller]
fn check_all<T: Sync>(cases: &[T], check: impl Fn(&T) -> Result<(), Fault> + Sync) {
    let threads = thread::available_parallelism().map_or(1, usize::from);
    let mut faults: Vec<Fault> = thread::scope(|scope| {
        let faults_of = |part: &[T]| Vec::from_iter(part.iter().filter_map(|c| check(c).err()));
        let spawn = |part| scope.spawn(move || faults_of(part));
        let threads: Vec<_> = cases.chunks(cases.len().div_ceil(threads)).map(spawn).collect();
        threads.into_iter().flat_map(|thread| thread.join().unwrap()).collect()
    });
    faults.sort_by_key(|fault| (fault.find('\n'), fault.clone()));
    faults.dedup();
    assert!(faults.is_empty(), "the shortest sequences come first:\n{}", faults.join("\n"));
}

fn after_decisions(program: &Program, has_cluster: bool) -> Instructor<'_> {
    let mut instructor = Instructor::new(program, has_cluster);
    instructor.take_all(&DECIDE).unwrap();
    assert!(instructor.said.as_ref().is_ok_and(|said| !said.contains("review:")));
    instructor.log.clear();
    instructor
}

#[test]
fn any_two_events_after_the_decisions_give_the_expected_upload() {
    let program = Program::new();
    let (start, events) = (after_decisions(&program, false), everything());
    let mut sequences = Vec::new();
    for (at, first) in events.iter().enumerate() {
        for second in &events {
            sequences.push([&first[..], &[GRADE], second, &[GRADE]].concat());
        }
        for second in &events[at..] {
            sequences.push([&first[..], second, &[UPLOAD, GRADE]].concat());
        }
    }
    check_all(&sequences, |steps| start.clone().take_all(steps));
}

#[test]
fn each_way_that_a_message_offers_ends_it() {
    let program = Program::new();
    let start = after_decisions(&program, false);
    let with_runs = |event: Vec<Step>| [GRADE, UPLOAD].map(|run| [&event[..], &[run]].concat());
    let sequences: Vec<Vec<Step>> = everything().into_iter().flat_map(with_runs).collect();
    check_all(&sequences, |steps| {
        let mut instructor = start.clone();
        instructor.take_all(steps).and_then(|()| instructor.check_advice())
    });
}

/// Returns one or two events, each for about half of the students.
fn draw_events(rng: &mut Rng, has_mishaps: bool) -> Vec<Step> {
    let mut steps = Vec::new();
    for _ in 0..*rng.pick(&[1, 2]) {
        let students = Vec::from_iter((0..NAMES.len()).filter(|_| *rng.pick(&[false, true])));
        let mishaps = if has_mishaps { mishaps() } else { Vec::new() };
        steps.extend(rng.pick(&[events(&students), mishaps].concat()));
    }
    steps
}

#[test]
fn seeded_semesters_give_the_expected_uploads() {
    let program = Program::new();
    check_all(&Vec::from_iter(0..30), |seed| {
        let (mut rng, has_cluster) = (Rng::new(*seed), seed % 3 == 0);
        let mut instructor = after_decisions(&program, has_cluster);
        for _ in 0..10 {
            let mut round = draw_events(&mut rng, !has_cluster);
            round.push(*rng.pick(&[GRADE, GRADE, UPLOAD, UPLOAD, Step::Run(Run::Only(BO))]));
            instructor.take_all(&round)?;
            while instructor.said.is_err() {
                // The shards would not learn of a file that is renamed between two of their runs.
                instructor.obey(if has_cluster { 0 } else { *rng.pick(&[0, 1]) })?;
            }
        }
        Ok(())
    });
}

#[test]
fn renamed_files_and_shards_change_no_cell() {
    let program = Program::new();
    let rename = [&Table::ALL.map(Step::Rename)[..], &PASS, &[GRADE]].concat();
    check_all(&Vec::from_iter(0..6), |seed| {
        let mut rng = Rng::new(*seed);
        let mut all =
            [false, false, true].map(|has_cluster| after_decisions(&program, has_cluster));
        for _ in 0..8 {
            let round = [&draw_events(&mut rng, false)[..], &PASS, &[GRADE]].concat();
            all.iter_mut().try_for_each(|one| one.take_all(&round))?;
            all[1].take_all(&rename)?;
            let [plain, renamed, sharded] = all.each_ref().map(|one| one.written);
            if renamed != plain || sharded != plain {
                let cells = format!("{plain:?}, renamed {renamed:?}, with shards {sharded:?}");
                return Err(all[0].fault(&cells));
            }
        }
        Ok(())
    });
}
