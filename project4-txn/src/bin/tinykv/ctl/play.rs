//! The commands for playgrounds. They do not need PD, so they also work while it has no leader.

use futures_util::future::select_ok;

use super::Address;
use super::pages::NamedPd;
use crate::show::say;
use crate::{AnyError, http};

#[derive(Debug, clap::Subcommand)]
pub(super) enum PlaygroundCommand {
    /// In a playground: shut down a store
    StopStore { store: u64 },
    /// In a playground: kill a store
    KillStore { store: u64 },
    /// In a playground: start a stopped store
    StartStore { store: u64 },
    /// In a playground: add an empty store
    AddStore,
    /// In a playground: kill a member of the scheduler
    KillScheduler { address: Address },
    /// In a playground: start a killed member of the scheduler
    StartScheduler { address: Address },
    /// In a playground: cut the link between two stores
    CutLink { store: u64, other: u64 },
    /// In a playground: restore the link between two stores
    MendLink { store: u64, other: u64 },
}

impl PlaygroundCommand {
    /// Sends the command to a status address, with the token from the playground's page. Refuses
    /// unless that playground has this `pd`.
    pub(super) async fn send(&self, status: &str, pd: Option<NamedPd<'_>>) -> Result<(), AnyError> {
        let path = match self {
            PlaygroundCommand::StopStore { store } => format!("stores/{store}/stop"),
            PlaygroundCommand::KillStore { store } => format!("stores/{store}/kill"),
            PlaygroundCommand::StartStore { store } => format!("stores/{store}/start"),
            PlaygroundCommand::AddStore => "stores/add".into(),
            PlaygroundCommand::KillScheduler { address } => {
                format!("schedulers/{}/kill", address.0)
            }
            PlaygroundCommand::StartScheduler { address } => {
                format!("schedulers/{}/start", address.0)
            }
            PlaygroundCommand::CutLink { store, other } => format!("links/{store}/{other}/cut"),
            PlaygroundCommand::MendLink { store, other } => format!("links/{store}/{other}/mend"),
        };
        let asked = status.split(',').map(|at| {
            Box::pin(async move { http::ask("GET", at, "/", None).await.map(|page| (at, page)) })
        });
        let ((at, page), _) = select_ok(asked).await?;
        let token = page.split_once("name=\"token\" content=\"");
        let token = token.and_then(|(_, rest)| rest.split('"').next());
        let token = token.filter(|token| !token.is_empty()).ok_or_else(|| {
            let next = "stop the server in the terminal in which it was started";
            format!("{status} is not a playground: {next}")
        })?;
        if let Some(pd) = pd {
            pd.check(at).await?;
        }
        let token = format!("x-tinykv-token: {token}");
        Ok(say(http::ask("POST", at, &format!("/control/{path}"), Some(&token)).await?)?)
    }
}
