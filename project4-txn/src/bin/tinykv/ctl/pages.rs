//! Finds the scheduler's HTTP address for a command, and checks that it belongs to the named PD.
//!
//! `--pd` and `--status` have separate defaults, so they may lead to different clusters. The cluster's
//! id does not tell a clone from its original. So the pages also list their scheduler's addresses, which
//! they can do without a leader.

use std::collections::BTreeSet;

use futures_util::future::select_ok;
use tokio::net::lookup_host;

use super::Session;
use super::schedulers::address_of;
use crate::client::pd::Scheduler;
use crate::{AnyError, http};

/// The PD that the user has named.
pub(super) enum NamedPd<'a> {
    Answers(&'a Scheduler),
    /// No leader answers at these addresses, which have commas between them.
    Silent(&'a str),
}

impl Session {
    /// Returns the address in `--status` at which the leader answers, or else the first one.
    async fn status(&self) -> &str {
        let Some((first, _)) = self.status_addr.split_once(',') else { return &self.status_addr };
        let asked = self.status_addr.split(',').map(|pages| {
            Box::pin(async move { http::ask("GET", pages, "/status", None).await.map(|_| pages) })
        });
        select_ok(asked).await.map_or(first, |(pages, _)| pages)
    }

    /// Works like [`Session::status`], and checks that the pages are those of PD's leader.
    pub(super) async fn own_status(&self) -> Result<&str, AnyError> {
        let pages = self.status().await;
        let cluster = cluster_id(pages).await.map_err(|why| {
            let is_follower = why.to_string().starts_with("not leader");
            let advice = if is_follower {
                ". Give --status the status addresses of all members"
            } else {
                ""
            };
            format!("{why}{advice}")
        })?;
        let pd = NamedPd::Answers(self.client.pd());
        if cluster.is_none() {
            return Err(pd.refusal(pages));
        }
        pd.check(pages).await.map(|()| pages)
    }
}

impl NamedPd<'_> {
    /// Refuses status pages unless they are known to belong to this PD.
    pub(super) async fn check(&self, pages: &str) -> Result<(), AnyError> {
        let has_same_id = match (self, cluster_id(pages).await) {
            (NamedPd::Answers(pd), Ok(Some(id))) => Some(id == pd.line().cluster()),
            _ => None,
        };
        // A scheduler that is not upgraded yet has no such list.
        let shares_member = match members(pages).await {
            Some(listed) => Some(!listed.is_disjoint(&self.members().await)),
            None => None,
        };
        let findings = [has_same_id, shares_member];
        let belongs = findings.contains(&Some(true)) && !findings.contains(&Some(false));
        if belongs { Ok(()) } else { Err(self.refusal(pages)) }
    }

    /// Returns the addresses that PD's members advertise, or else those that the user's names lead to.
    async fn members(&self) -> BTreeSet<String> {
        if let NamedPd::Answers(pd) = self
            && let Ok(listed) = pd.members().await
        {
            return listed.members.iter().filter_map(address_of).collect();
        }
        let mut addresses = BTreeSet::new();
        for typed in self.typed().split(',') {
            let resolved = lookup_host(typed).await.into_iter().flatten();
            addresses.extend(resolved.map(|address| address.to_string()));
        }
        addresses
    }

    fn typed(&self) -> &str {
        match self {
            NamedPd::Answers(pd) => pd.address(),
            NamedPd::Silent(addresses) => addresses,
        }
    }

    fn refusal(&self, pages: &str) -> AnyError {
        let pd = self.typed();
        let next = match self {
            NamedPd::Answers(_) => ": name the scheduler's with --status",
            NamedPd::Silent(_) => ", which does not answer: correct --pd or --status",
        };
        format!("the status pages at {pages} do not belong to PD at {pd}{next}").into()
    }
}

/// Returns the cluster id that these status pages show, if they are a scheduler's.
///
/// # Errors
/// The pages do not answer, or their member does not lead.
async fn cluster_id(pages: &str) -> Result<Option<u64>, AnyError> {
    let page = http::ask("GET", pages, "/status", None).await?;
    let page: serde_json::Value = serde_json::from_str(&page).unwrap_or_default();
    Ok(page["cluster_id"].as_u64())
}

/// Returns the addresses of the scheduler's members that these status pages list.
async fn members(pages: &str) -> Option<BTreeSet<String>> {
    serde_json::from_str(&http::ask("GET", pages, "/members", None).await.ok()?).ok()
}
