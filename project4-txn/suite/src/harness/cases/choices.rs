//! Goes through the combinations of a test's dimensions, and finds the simplest one that fails.
//!
//! A function builds a case, and asks [`Choices`] wherever the case could differ. Each question is
//! a *dimension*. The product of a dozen dimensions has millions of cases. So a [`Group`] has only
//! as many that all values of any two or three dimensions meet in one of them.

use sim::contract::begin_small_case;
use sim::failure::{Failure, Outcome};
use sim::rng::Rng;

/// The values of one case's dimensions.
pub(crate) struct Choices<'p> {
    picks: &'p [usize],
    /// The number of values of each dimension that was asked for.
    sizes: Vec<usize>,
}

impl Choices<'_> {
    /// Returns this case's value of the next dimension. The simplest value comes first in `values`.
    pub fn of<T: Copy>(&mut self, values: &[T]) -> T {
        values[self.index(values.len())]
    }

    pub(crate) fn flag(&mut self) -> bool {
        self.index(2) == 1
    }

    fn index(&mut self, size: usize) -> usize {
        self.sizes.push(size);
        self.picks.get(self.sizes.len() - 1).copied().unwrap_or_default()
    }
}

/// Builds a case. It must ask for the same dimensions in every case.
type Build<Case> = fn(&mut Choices) -> Case;

/// Cases that take the same main path through a hole.
pub(crate) enum Group<Case> {
    /// Any two dimensions meet with all their values.
    Pairs(Build<Case>),
    /// Any three do.
    Triples(Build<Case>),
}

/// Gives the cases of all groups to `test`, and returns their number.
///
/// # Errors
/// The failure of the simplest case that was found. That case is the last one that `test` has seen.
pub(crate) fn try_all<Case>(
    groups: &[Group<Case>],
    test: &mut dyn FnMut(Case) -> Outcome,
) -> Outcome<usize> {
    let mut count = 0;
    for group in groups {
        let (build, together) = match group {
            Group::Pairs(build) => (build, 2),
            Group::Triples(build) => (build, 3),
        };
        let mut simplest = Choices { picks: &[], sizes: Vec::new() };
        build(&mut simplest);
        count += try_group(&simplest.sizes, together, &mut |picks| {
            let mut choices = Choices { picks, sizes: Vec::new() };
            let case = build(&mut choices);
            assert_eq!(choices.sizes, simplest.sizes, "a case has other dimensions than its group");
            begin_small_case();
            test(case)
        })?;
    }
    Ok(count)
}

type Test<'t> = &'t mut dyn FnMut(&[usize]) -> Outcome;

fn try_group(sizes: &[usize], together: usize, test: Test) -> Outcome<usize> {
    let mut cases = cover(sizes, together);
    cases.sort_by_cached_key(|picks| picks.iter().filter(|pick| **pick > 0).count());
    for picks in &cases {
        match test(picks) {
            Err(failure @ Failure::Broke { .. }) => {
                let simplest = simplify(picks.clone(), test)?;
                return test(&simplest).and(Err(failure));
            }
            outcome => outcome?,
        }
    }
    Ok(cases.len())
}

/// Gives each dimension the simplest value with which the case still fails. Only the conditions of
/// the mistake remain.
fn simplify(mut picks: Vec<usize>, test: Test) -> Outcome<Vec<usize>> {
    loop {
        let earlier = picks.clone();
        for dimension in 0..picks.len() {
            for pick in 0..=earlier[dimension] {
                picks[dimension] = pick;
                match test(&picks) {
                    Ok(()) => {}
                    Err(Failure::Broke { .. }) => break,
                    Err(ended) => return Err(ended),
                }
            }
        }
        if picks == earlier {
            return Ok(picks);
        }
    }
}

/// Returns cases in which any `together` dimensions meet with all their values. A case is added for
/// each combination that is still missing. Its other dimensions are random, but equal in every run.
fn cover(sizes: &[usize], together: usize) -> Vec<Vec<usize>> {
    let combinations = |set: &[usize]| set.iter().map(|at| sizes[*at]).product::<usize>();
    let mut sets = subsets(sizes.len(), together);
    // The cases of the largest sets have most combinations of the small ones by chance.
    sets.sort_by_cached_key(|set| std::cmp::Reverse(combinations(set)));
    let mut rng = Rng::new(0);
    let mut cases: Vec<Vec<usize>> = Vec::new();
    for set in sets {
        let mut is_missing = vec![true; combinations(&set)];
        for picks in &cases {
            is_missing[set.iter().fold(0, |number, &at| number * sizes[at] + picks[at])] = false;
        }
        for mut number in (0..is_missing.len()).filter(|number| is_missing[*number]) {
            let mut picks: Vec<usize> = sizes.iter().map(|size| rng.below(*size)).collect();
            for &at in set.iter().rev() {
                picks[at] = number % sizes[at];
                number /= sizes[at];
            }
            cases.push(picks);
        }
    }
    cases
}

/// Returns all sets of `len` numbers below `bound`.
fn subsets(bound: usize, len: usize) -> Vec<Vec<usize>> {
    if len == 0 {
        return vec![Vec::new()];
    }
    let mut sets = Vec::new();
    for last in 0..bound {
        for mut set in subsets(last, len - 1) {
            set.push(last);
            sets.push(set);
        }
    }
    sets
}
