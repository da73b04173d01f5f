//! Reads with ReadIndex (section 8, thesis 6.4): a read sees every entry that any node considered
//! committed when the read was requested.

use std::collections::BTreeMap;

use sim::failure::{Failure, Outcome, show};

use crate::world::{Taken, When};

/// The reads that are not finished.
#[derive(Debug, Default)]
pub struct Reads {
    // context -> the node that received the request, and the highest commit index of all nodes at
    // that time.
    asked: BTreeMap<Vec<u8>, (u64, u64)>,
    /// The number of reads that were released.
    pub released: u64,
}

impl Reads {
    /// Records a read request to node `id`. `committed` is the highest index that any node
    /// considers committed.
    pub fn ask(&mut self, id: u64, context: &[u8], committed: u64) {
        self.asked.insert(context.to_vec(), (id, committed));
    }

    pub(super) fn on_ready(&mut self, when: When, id: u64, taken: &Taken) -> Outcome {
        for (index, context) in &taken.reads {
            let Some((asked, floor)) = self.asked.get(context) else {
                return Err(Failure::broke(
                    "a node releases a read that was never requested",
                    format!("{when}n{id} releases a read with context {}", show(context)),
                    "no read request had this context",
                ));
            };
            if index < floor {
                return Err(Failure::broke(
                    "a read would see the past",
                    format!(
                        "n{asked} received the read request when index {floor} was already committed"
                    ),
                    format!("{when}n{id} releases the read at index {index}"),
                ));
            }
            self.released += 1;
        }
        Ok(())
    }
}
