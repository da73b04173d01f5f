//! The members have host names, which lead to the wrong members for a while. Relays stand for the
//! names.

use std::time::Duration;

use interop::wait::block_until;
use tokio::task::block_in_place;

use super::{ALL, Servers};
use crate::cli::playground::running::tinykv;
use crate::cluster::relay::{Fault, Relay};

/// The time for which the names are wrong. Each member campaigns within a second, and so connects.
const LAG: Duration = Duration::from_secs(3);

impl Servers {
    /// Returns the address at which a member listens behind its name.
    fn behind_name(&self, n: usize) -> String {
        self.addresses[n].replace(":20360", ":20362")
    }

    async fn names(&self) -> Vec<Relay> {
        let mut names = Vec::new();
        for n in ALL {
            names.push(Relay::start(&self.addresses[n], &self.behind_name(n), Fault::None).await);
        }
        names
    }

    /// Starts all members. For a while, the name of member `n` leads to the member `wrong[n]`.
    fn start_with_names(&mut self, names: &[Relay], wrong: [usize; 3]) {
        for n in ALL {
            self.members[n].kill();
            names[n].point_to(&self.behind_name(wrong[n]));
        }
        for n in ALL {
            let mut command = tinykv();
            command.args(["scheduler", "--max-replicas", "1", "--members", &self.list(&ALL)]);
            command.args(["--addr", &self.behind_name(n), "--advertise-addr", &self.addresses[n]]);
            command.args(["--status-addr", &self.pages(n), "--data"]);
            self.members[n].start(command.arg(self.dir.path().join(n.to_string())));
        }
        std::thread::sleep(LAG);
        for n in ALL {
            names[n].point_to(&self.behind_name(n));
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn members_and_stores_find_each_other_when_the_names_are_right_again() {
    let mut servers = Servers::new();
    let names = servers.names().await;
    block_in_place(|| {
        // Two members greet themselves, and never learn each other's ids in this way.
        servers.start_with_names(&names, [1, 0, 2]);
        servers.wait_for(&ALL);
        servers.start_store(&ALL);
        servers.expect_service();

        servers.start_with_names(&names, [1, 2, 0]);
        servers.wait_for(&ALL);
        servers.expect_service();
        // The store needs ids from the leader for this.
        block_until("a split", || {
            servers.ctl(&["split", "m"]).status.success()
                || servers.says(&["region"]).contains("[m")
        });
    });
    for server in servers.members[..3].iter().chain([&servers.store]) {
        assert!(server.said().contains("another member has answered"), "{}", server.said());
    }
}
