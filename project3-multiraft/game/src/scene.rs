//! Takes one line of a script, and returns all that is told about it.
//!
//! A line sets the game up (`stores`, `stage`), checks it (`expect`), or is a move. A move is told
//! in its own sentences, then in those about the [`changes`] that it has caused, and last in the
//! rule that the monitors have seen broken meanwhile. If the [`copies`] show the damage of a broken
//! rule, that comes before all else.

use sim::failure::Failure;
use sim::linear;
use sim::play::{Board, Cause, Stop};
use standalone::keys::TAIL_START;
use story::{Scene, Turn};

use crate::changes::{self, State};
use crate::copies::{self, DIFFERENT_DATA};
use crate::game::{Game, PATIENCE, caught};
use crate::moves::Move;
use crate::picture::Fate;
use crate::{board, regions};

/// A move that does damage tells that, and only the most important of its other sentences.
const SENTENCES_OF_DAMAGE: usize = 2;

impl Scene for Game<'_, '_> {
    fn make(&mut self, words: &[&str]) -> Result<Turn, Stop> {
        let turn = match words {
            _ if self.joined == 0 => self.start(words)?,
            // `Game::new` has obeyed this line already.
            ["stage", "3b"] if self.lines == 1 => {
                self.setup_lines += 1;
                Turn::default()
            }
            ["expect", ..] => {
                self.expect(words)?;
                Turn::default()
            }
            _ => {
                let next = self.parse(words)?;
                self.take_turn(next)
            }
        };
        self.lines += 1;
        Ok(turn)
    }

    fn board(&self) -> Board {
        board::draw(self)
    }
}

impl Game<'_, '_> {
    /// Takes the first line, and waits until the first regions have leaders.
    fn start(&mut self, words: &[&str]) -> Result<Turn, Stop> {
        let ["stores", count @ ("1" | "2" | "3" | "4" | "5" | "6")] = *words else {
            return Err(Stop::wrong("a cluster has 1 to 6 stores; begin with `stores 3`"));
        };
        self.joined = count.parse().expect("the pattern admits only digits");
        self.setup_lines += 1;

        let waited = caught(|| self.pass_until(PATIENCE, Self::has_first_leaders));
        Ok(Turn { failure: waited.err().map(Stop::from), ..Turn::default() })
    }

    fn has_first_leaders(&self) -> bool {
        let scheduler = &self.hub.borrow().scheduler;
        scheduler.find(b"a").is_some() && scheduler.find(&TAIL_START).is_some()
    }

    fn take_turn(&mut self, next: Move) -> Turn {
        let reads = matches!(next, Move::Get { .. } | Move::Check);
        let asks = matches!(next, Move::Ask { .. });
        let before = State::of(self);
        let was_sound = self.world.objection().is_none();
        self.planned.clear();
        self.request = None;
        self.has_answered = false;

        let mut turn = Turn::default();
        let acted = caught(|| {
            let said = self.act(next)?;
            self.stores.borrow_mut().read_data();
            Ok(said)
        });
        self.matters = self.has_answered;
        match acted {
            Ok(said) => {
                let after = State::of(self);
                turn.sentences = changes::tell(said, &before, &after, &self.planned);
                self.matters |= changes::has_reshaped(&before, &after);
                self.compare_copies(&before, &after, &mut turn);
            }
            Err(failure) => turn.failure = Some(failure.into()),
        }
        // The world keeps its first objection for good. Only the move that caused it tells it.
        if was_sound && let Some(objection) = self.world.objection() {
            let stop = about_stores(objection.clone());
            // The monitors notice different copies some moves after the game.
            let is_told = self.audit.has_objected && stop.what.contains(DIFFERENT_DATA);
            if !is_told {
                turn.broken.push(stop);
            }
        }
        if reads {
            turn.harm = self.harm();
            if let Some(request) = &mut self.request {
                // A harm stays in the history, so a later read may well be right.
                let is_current = self.written.get(&request.key) == Some(&request.answer);
                request.is_harmful = turn.harm.is_some() && !is_current;
            }
        }
        if asks {
            turn.notation = self.answer.to_string();
        }
        self.matters |= !turn.broken.is_empty() || turn.failure.is_some();
        turn
    }

    /// Adds to a turn what the move has done to the copies against the rules.
    fn compare_copies(&mut self, before: &State, after: &State, turn: &mut Turn) {
        if let Some(overlap) = copies::new_overlap(&before.stores, &after.stores) {
            turn.sentences.insert(0, overlap);
            turn.sentences.truncate(SENTENCES_OF_DAMAGE);
        }
        let is_up = |store| self.world.is_up(store);
        let Some(difference) = self.audit.compare(&after.stores, is_up) else { return };
        let mut attempts = self.request.iter().flat_map(|request| &request.attempts);
        if attempts.any(|attempt| attempt.fate == Fate::Misplaced) {
            // The request's own sentence has the contradiction, and this is its consequence.
            turn.sentences.push(format!("{}.", difference.facts(&after.stores)));
        } else {
            let damage = self.audit.contradiction(&difference, &before.stores, &after.stores);
            turn.sentences.insert(0, damage);
            turn.sentences.truncate(SENTENCES_OF_DAMAGE);
        }
        turn.broken.push(difference.broken_rule());
        self.audit.has_objected = true;
    }

    /// Returns the wrong read in the client's history, if there is one.
    fn harm(&self) -> Option<Stop> {
        let history = self.world.history();
        let violation = linear::check(history, linear::BUDGET).err()?;
        let read = &history.ops()[*violation.ops.first()?];
        let key = regions::decode(read.op.key()?);
        let what = format!("a read of {key} misses a write that was acknowledged before it");
        Some(Stop::new(Cause::Broke, what))
    }
}

/// The monitors call the third store n3, but the board calls it s3.
fn about_stores(failure: Failure) -> Stop {
    let mut stop = Stop::from(failure);
    stop.what = rename_nodes(&stop.what);
    for fact in &mut stop.facts {
        *fact = rename_nodes(fact);
    }
    stop
}

fn rename_nodes(text: &str) -> String {
    let is_separator = |c: char| !c.is_alphanumeric();
    let mut renamed = String::new();
    for piece in text.split_inclusive(is_separator) {
        let word = piece.trim_end_matches(is_separator);
        if matches!(word.as_bytes(), [b'n', b'1'..=b'6']) {
            renamed.push_str(&piece.replacen('n', "s", 1));
        } else {
            renamed.push_str(piece);
        }
    }
    renamed
}
