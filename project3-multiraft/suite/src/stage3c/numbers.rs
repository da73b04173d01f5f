//! Ids and timestamps: none is allocated twice, whatever happens.

use proto::pdpb::{AllocIdRequest, TsoRequest};
use sim::failure::{Failure, Outcome};

use crate::harness::scheduler::protocol::{Scheduler, Settings};
use crate::harness::scheduler::world::{Pd, World};

holes::graded_tests!(Scheduler);

fn alloc(pd: &mut Pd) -> Outcome<u64> {
    Ok(pd.done(AllocIdRequest::default())?.id)
}

// graded: 3C after 3C.ids, chapter-3c.md#ids-and-timestamps
/// Every id is larger than 0 and different from all earlier ids.
///
/// If two regions had the same id, the scheduler would treat them as one.
///
/// Hint: 0 means "none".
fn an_id_is_given_out_once(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    distinct(&mut pd, 2500, |_, _| false)
}

// graded: 3C after 3C.ids, seeds 3, chapter-3c.md#ids-and-timestamps
/// An id that was allocated before a crash is never allocated again after it.
///
/// When the answer with an id is sent, a bound above this id must be on disk. It is too late to
/// save the last id after the answer.
///
/// Hint: `Outbox::save` delays the answer, `Outbox::remember` does not. After a restart, continue
/// at the bound, not below it.
fn ids_stay_unique_across_restarts(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    distinct(&mut pd, 600, |pd, _| pd.rng().chance(5))
}

// graded: 3C after 3C.ids, chapter-3c.md#ids-and-timestamps, since 0.1.17
/// No id is repeated after a crash, even if the scheduler has used up several bounds before it.
///
/// Hint: every new bound must be saved, not only the first one after a start.
fn ids_stay_unique_after_several_bounds(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    distinct(&mut pd, 2510, |_, nth| nth == 2500)
}

/// Allocates `many` ids, which must all differ. `crashes` chooses the calls that a crash follows.
fn distinct(pd: &mut Pd, many: usize, crashes: fn(&mut Pd, usize) -> bool) -> Outcome {
    let mut seen = std::collections::BTreeMap::new();
    for nth in 0..many {
        let id = alloc(pd)?;
        if id == 0 {
            return Err(Failure::broke(
                "an allocated id is 0",
                format!("it was the answer to call {nth} of AllocID"),
                "0 means \"none\" in every message",
            ));
        }
        if let Some(earlier) = seen.insert(id, nth) {
            return Err(Failure::broke(
                "an id was allocated twice",
                format!("call {earlier} of AllocID returned {id}"),
                format!("call {nth} returned it, too; the scheduler may have crashed in between"),
            ));
        }
        if crashes(pd, nth) {
            pd.crash()?;
        }
    }
    Ok(())
}

// graded: 3C after 3C.ids, chapter-3c.md#ids-and-timestamps
/// A thousand ids cost only a few saves.
///
/// With an fsync per id, every split would have to wait for the disk.
///
/// Hint: save a bound that is `ID_STEP` ahead.
fn many_ids_need_few_saves(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    let before = pd.saves;
    for _ in 0..1000 {
        alloc(&mut pd)?;
    }
    let saves = pd.saves - before;
    if saves <= 100 {
        return Ok(());
    }
    Err(Failure::broke(
        "allocating ids costs too many saves",
        "1000 ids were allocated",
        format!("there were {saves} synced saves, but at most 100 are allowed"),
    ))
}

pub(super) fn timestamp(pd: &mut Pd, count: u32) -> Outcome<(i64, i64)> {
    let answer = pd.call(TsoRequest { count, ..Default::default() })?;
    let at = answer.timestamp.unwrap_or_default();
    if answer.count != count || at.logical >= 1 << 18 || at.logical < i64::from(count) - 1 {
        return Err(Failure::broke(
            "clients cannot use an answer to a request for timestamps",
            format!("the request was for {count} timestamps"),
            format!("the answer is {answer:?}; `logical` must be in `count - 1 .. 2^18`"),
        ));
    }
    Ok((at.physical, at.logical))
}

// Checks that the whole new batch is above the last timestamp.
fn above(last: (i64, i64), new: (i64, i64), count: u32, when: &str) -> Outcome {
    let first = (new.0, new.1 - i64::from(count) + 1);
    if first > last {
        return Ok(());
    }
    Err(Failure::broke(
        "a timestamp is not larger than an earlier one",
        format!("allocated: {}.{}", last.0, last.1),
        format!("then, {when}: {count} timestamps up to {}.{}", new.0, new.1),
    ))
}

// graded: 3C after 3C.tso, chapter-3c.md#ids-and-timestamps
/// Each timestamp is larger than all before it, even if a millisecond's 2^18 timestamps are used
/// up.
///
/// Hint: `standalone::pd::Tso` decides which timestamps come next. Do what its answer says until
/// the answer is `Send`.
fn timestamps_grow(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    let mut last = (0, 0);
    for _ in 0..200 {
        let count = u32::try_from(pd.rng().below(100_000)).unwrap_or(0) + 1;
        let new = timestamp(&mut pd, count)?;
        above(last, new, count, "at once")?;
        last = new;
        let wait = pd.rng().below(3) as u64 * 700;
        pd.now.wall += wait;
    }
    Ok(())
}

// graded: 3C after 3C.tso, seeds 4, chapter-3c.md#ids-and-timestamps
/// Timestamps keep growing after crashes, and after the machine's clock is set back or forward.
///
/// A bound must be on disk before any timestamp below it is sent. A restart continues at the bound.
///
/// Hint: call `Outbox::save` with `saved::TSO_BOUND` before the answer, and then `Tso::saved`.
fn timestamps_grow_across_restarts_and_clock_steps(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    let mut last = (0, 0);
    for _ in 0..120 {
        let mut when = "at once";
        match pd.rng().below(6) {
            0 => {
                pd.crash()?;
                when = "after a crash";
            }
            1 => {
                pd.now.wall -= 3_600_000;
                when = "with the clock set back by an hour";
            }
            2 => {
                pd.now.wall -= 3_600_000;
                pd.crash()?;
                when = "after a crash, with the clock set back by an hour";
            }
            3 => pd.now.wall += 2_500,
            4 => {
                // Far enough to make up for the earlier backward steps.
                pd.now.wall += 3 * 3_600_000;
                when = "with the clock set forward by three hours";
            }
            _ => {}
        }
        let new = timestamp(&mut pd, 10)?;
        above(last, new, 10, when)?;
        last = new;
    }
    Ok(())
}

// graded: 3C after 3C.tso, chapter-3c.md#ids-and-timestamps
/// The answer to a request for `count` timestamps is the largest of them, and all of them are new.
///
/// A count of 0, or of more timestamps than fit into a millisecond, ends the stream with an error.
/// Otherwise the client would wait forever.
fn a_batch_of_timestamps_is_counted_from_its_end(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    let first = timestamp(&mut pd, 1)?;
    let second = timestamp(&mut pd, 1000)?;
    above(first, second, 1000, "at once")?;
    let third = timestamp(&mut pd, (1 << 18) - 1)?;
    above(second, third, (1 << 18) - 1, "at once")?;
    for count in [0, 1 << 18] {
        if let Ok(answer) = pd.try_call(TsoRequest { count, ..Default::default() })? {
            return Err(Failure::broke(
                "an invalid request for timestamps was answered",
                format!("the request was for {count} timestamps; 1 to 262143 are possible"),
                format!("the answer is {answer:?}"),
            ));
        }
    }
    Ok(())
}

// graded: 3C after 3C.tso, chapter-3c.md#ids-and-timestamps
/// The physical part of a timestamp is close to the wall clock, in milliseconds.
///
/// It may be up to five seconds ahead. Locks expire by these timestamps.
///
/// Hint: give `Tso` the clock as it is, and return the timestamp that `Tso` returns.
fn a_timestamp_is_near_the_clock(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    for _ in 0..20 {
        pd.now.wall += 10_000;
        let wall = pd.now.wall.cast_signed();
        let (physical, _) = timestamp(&mut pd, 5)?;
        if (wall..wall + 5_000).contains(&physical) {
            continue;
        }
        return Err(Failure::broke(
            "a timestamp is far from the clock",
            format!("the wall clock says {wall}"),
            format!("the timestamp's physical part is {physical}"),
        ));
    }
    Ok(())
}

// graded: 3C after 3C.tso, chapter-3c.md#ids-and-timestamps, since 0.1.16
/// The error for an impossible count of timestamps is INVALID_VALUE.
///
/// It tells the client that the same request will never succeed.
fn an_impossible_count_is_an_invalid_value(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    match pd.try_call(TsoRequest { count: 0, ..Default::default() })? {
        Err(text) if text.starts_with("InvalidValue") => Ok(()),
        answer => Err(Failure::broke(
            "wrong error for a request for 0 timestamps",
            "expected: InvalidValue",
            format!("seen:     {}", answer.err().unwrap_or_else(|| "no error".into())),
        )),
    }
}
