//! The commands for the members of the scheduler: `scheduler` and `remove-scheduler`.

use std::collections::BTreeSet;
use std::str::FromStr;

use futures_util::future::join_all;
use proto::pdpb::{GetMembersResponse, Member};

use super::Session;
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
}

/// Returns the `host:port` that a member advertises.
pub(super) fn address_of(member: &Member) -> Option<String> {
    Some(member.client_urls.first()?.rsplit('/').next()?.to_owned())
}
