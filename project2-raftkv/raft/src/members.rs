//! The members of the group. This crate does not know how a configuration *changes*: that is
//! project 3. It provides [`Raft::set_conf`], which a change needs, and also calls it at the start
//! and for a restored snapshot.

use std::collections::BTreeSet;

use proto::eraftpb::ConfState;

use crate::error::{Error, Result};
use crate::inflights::Inflights;
use crate::progress::Progress;
use crate::raft::{Raft, Role};
use crate::storage::Storage;
use crate::wire::NOBODY;

impl<S: Storage> Raft<S> {
    /// *Seam.* Sets the members of the group. May be called at any time and in any role.
    ///
    /// Members that stay keep their [`Progress`]; new members start with an empty one. A leader
    /// then checks its commit index and the waiting reads again, because the new quorum may be
    /// smaller. It also starts to send to new members.
    ///
    /// A leader that is no longer a member continues to serve the others, but it does not count
    /// itself and accepts no proposals. The caller that removed it must make it step down.
    ///
    /// # Errors
    /// [`Error::Config`] if the configuration is invalid, or if `Config::quorum` does not support
    /// it. Nothing has changed then. [`Error::Storage`] if the storage failed.
    pub fn set_conf(&mut self, conf: &ConfState) -> Result<()> {
        let quorum = (self.config.quorum)(conf)?;
        let members = members_of(conf);
        if members.contains(&NOBODY) {
            return Err(Error::Config("0 is not a valid node id".into()));
        }
        if !quorum.voters().is_subset(&members) {
            return Err(Error::Config("a voter is not a member".into()));
        }
        self.progress.retain(|id, _| members.contains(id));
        let next_index = self.log.last_index() + 1;
        for &id in &members {
            let config = &self.config;
            self.progress.entry(id).or_insert_with(|| {
                let window = Inflights::new(config.max_inflight_msgs, config.max_inflight_bytes);
                let mut progress = Progress::new(next_index, window);
                // Without this, the next CheckQuorum would count the time before the member was
                // added as silence.
                progress.recent_active = true;
                if id == config.id {
                    progress.match_index = self.log.persisted;
                }
                progress
            });
        }
        self.peers = members.into_iter().filter(|&id| id != self.id).collect();
        self.promotable = quorum.voters().contains(&self.id);
        self.quorum = quorum;
        self.conf = conf.clone();
        if self.role == Role::Leader {
            self.maybe_commit()?;
            self.confirm_reads();
        }
        Ok(())
    }
}

fn members_of(conf: &ConfState) -> BTreeSet<u64> {
    let ConfState { voters, learners, voters_outgoing, learners_next, .. } = conf;
    [voters, learners, voters_outgoing, learners_next].into_iter().flatten().copied().collect()
}
