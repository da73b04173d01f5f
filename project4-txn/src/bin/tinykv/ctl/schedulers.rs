//! The commands for the members of the scheduler: `scheduler` and `remove-scheduler`.

use std::collections::BTreeSet;
use std::str::FromStr;

use futures_util::future::{join_all, select_ok};
use proto::pdpb::{GetMembersResponse, Member};

use super::Session;
use crate::client::pd::Scheduler;
use crate::show::say;
use crate::{AnyError, http};

/// The address of a member. It can be a part of a URL's path.
#[derive(Debug, Clone)]
pub(super) struct Address(pub(super) String);

impl FromStr for Address {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Address, Self::Err> {
        let is_plain = text.chars().all(|c| c.is_ascii_alphanumeric() || "-._:[]".contains(c));
        let address = (is_plain && text.contains(':')).then(|| Address(text.to_owned()));
        address.ok_or("give HOST:PORT, as `tinykv ctl scheduler` shows it")
    }
}

/// A member, and the result of a call to it.
struct Observed {
    address: String,
    leads: bool,
    /// True if it has a vote, answers the leader and stores its entries.
    is_active: bool,
    answer: Result<(), String>,
}

impl Session {
    pub(super) async fn schedulers(&self) -> Result<(), AnyError> {
        let listed = self.client.pd().members().await?;
        for Observed { address, leads, is_active, answer } in self.observe_schedulers(&listed).await
        {
            let state = match answer {
                _ if leads => "Up  leads",
                Ok(()) if is_active => "Up",
                Ok(()) => "Inactive  (runs, but does not vote or store entries)",
                Err(_) => "Down  (does not answer)",
            };
            say(format_args!("scheduler {address}  {state}"))?;
        }
        Ok(())
    }

    pub(super) async fn remove_scheduler(
        &self,
        Address(address): &Address,
    ) -> Result<(), AnyError> {
        let pages = self.own_status().await?;
        http::ask("POST", pages, &format!("/members/{address}/remove"), None).await?;
        Ok(say(format_args!("scheduler {address} is removed"))?)
    }

    /// Returns a line for each problem of the scheduler's members.
    pub(super) async fn scheduler_warnings(&self) -> Result<Vec<String>, AnyError> {
        let listed = self.client.pd().members().await?;
        let members = self.observe_schedulers(&listed).await;
        let silent =
            members.iter().filter_map(|Observed { address, is_active, answer, .. }| {
                let problem = match answer {
                    Ok(()) if *is_active => return None,
                    Ok(()) => {
                        "runs, but does not vote or store entries: stop no other member, and read \
                         its log"
                            .into()
                    }
                    Err(why) => format!("does not answer ({why}): start it"),
                };
                Some(format!(
                    "scheduler {address} {problem}. If its data is lost, start it on an empty \
                 directory, with --members"
                ))
            });
        let settings = listed.overridden_settings.iter();
        let settings = settings.map(|line| format!("{line}: restart it with the group's options"));
        let count = members.len();
        let even = (count % 2 == 0).then(|| {
            format!("the scheduler has {count} members: add one with `tinykv scheduler --members`")
        });
        Ok(silent.chain(settings).chain(even).collect())
    }

    async fn observe_schedulers(&self, listed: &GetMembersResponse) -> Vec<Observed> {
        let address_of =
            |member: &Member| Some(member.client_urls.first()?.rsplit('/').next()?.to_owned());
        let voters = listed.members.iter().filter_map(address_of);
        let all: BTreeSet<String> = voters.chain(listed.inactive_members.clone()).collect();
        let calls = all.into_iter().map(async |address| {
            // The leader has just answered, perhaps at an address that it does not advertise.
            let leads = listed.leader.as_ref().and_then(address_of).as_ref() == Some(&address);
            let answer = if leads { Ok(()) } else { self.ping(&address).await };
            let is_active = !listed.inactive_members.contains(&address);
            Observed { address, leads, is_active, answer }
        });
        join_all(calls).await
    }

    /// Returns the address in `--status` at which the leader answers, or else the first one.
    pub(super) async fn status(&self) -> &str {
        let Some((first, _)) = self.status_addr.split_once(',') else { return &self.status_addr };
        let asked = self.status_addr.split(',').map(|pages| {
            Box::pin(async move { http::ask("GET", pages, "/status", None).await.map(|_| pages) })
        });
        select_ok(asked).await.map_or(first, |(pages, _)| pages)
    }

    /// Works like [`Session::status`], and checks that the pages belong to PD's cluster. With only
    /// `--pd` given, the default of `--status` may point to another cluster with the same ids.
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
        if cluster != Some(self.client.pd().line().cluster()) {
            return Err(other_cluster(pages, self.client.pd()));
        }
        Ok(pages)
    }
}

/// Returns the cluster id that these status pages show, if they are a scheduler's.
///
/// # Errors
/// The pages do not answer, or their member does not lead.
pub(super) async fn cluster_id(pages: &str) -> Result<Option<u64>, AnyError> {
    let page = http::ask("GET", pages, "/status", None).await?;
    let page: serde_json::Value = serde_json::from_str(&page).unwrap_or_default();
    Ok(page["cluster_id"].as_u64())
}

/// Returns the refusal of status pages that belong to another cluster than PD.
pub(super) fn other_cluster(pages: &str, pd: &Scheduler) -> AnyError {
    format!(
        "the status pages at {pages} do not belong to PD at {}: name the scheduler's with --status",
        pd.address()
    )
    .into()
}
