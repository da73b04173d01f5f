//! The settings of the binary: a TOML file, and flags that override it. Each error names the
//! invalid field.

use std::collections::BTreeSet;
use std::path::PathBuf;

use clap::Args;
use serde::Deserialize;
use standalone::server::{Security, SecurityFlags};

use crate::process::{flag_text, is_usable_name, read_config};
use crate::scheduler::{Config, Millis, Policy};
use crate::security::SecurityTable;

/// The settings file. Every field is optional.
#[derive(Debug, Default, Clone, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
struct FileConfig {
    addr: Option<String>,
    advertise_addr: Option<String>,
    status_addr: Option<String>,
    data: Option<PathBuf>,
    #[serde(deserialize_with = "flag_text")]
    members: Option<String>,
    raw_only: bool,
    log: Option<String>,
    #[serde(deserialize_with = "flag_text")]
    gc_interval: Option<String>,
    #[serde(deserialize_with = "flag_text")]
    gc_life_time: Option<String>,
    schedule: Schedule,
    security: SecurityTable,
    // Each flag is also a field at the top of the file. These override the table `[schedule]`.
    max_replicas: Option<usize>,
    max_store_down_time: Option<String>,
    region_schedule_policy: Option<String>,
}

/// The table `[schedule]`. The fields are those of [`Config`].
#[derive(Debug, Default, Clone, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
struct Schedule {
    max_replicas: Option<usize>,
    max_store_down_time: Option<String>,
    disconnect_after: Option<String>,
    leader_schedule_limit: Option<usize>,
    region_schedule_limit: Option<usize>,
    replica_schedule_limit: Option<usize>,
    store_limit: Option<u64>,
    max_pending_peers: Option<usize>,
    region_schedule_policy: Option<String>,
    leader_operator_timeout: Option<String>,
    region_operator_timeout: Option<String>,
}

/// The flags. Each overrides the same field of the file.
#[derive(Debug, Default, Clone, Args)]
pub struct Flags {
    /// A TOML file with settings
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,

    /// The address for stores and clients; port 0 picks a free port [default: 127.0.0.1:2379]
    #[arg(long, value_name = "HOST:PORT")]
    pub addr: Option<String>,

    /// The address that clients and stores are told, if it differs from --addr, as in a container
    /// or behind NAT
    #[arg(long, value_name = "HOST:PORT")]
    pub advertise_addr: Option<String>,

    /// The address of `/status` and `/metrics` [default: 127.0.0.1:2381]
    #[arg(long, value_name = "HOST:PORT")]
    pub status_addr: Option<String>,

    /// The data directory, created if missing
    #[arg(long, value_name = "DIR")]
    pub data: Option<PathBuf>,

    /// The addresses of three or five members, with this one's, separated by commas [default: a
    /// single scheduler]
    #[arg(long, value_name = "HOST:PORT,...", value_delimiter = ',')]
    pub members: Vec<String>,

    /// Create a cluster that holds only raw keys: they split anywhere, and transactions are refused
    #[arg(long)]
    pub raw_only: bool,

    /// The number of replicas of each region, which must be odd [default: 3]
    #[arg(long, value_name = "N")]
    pub max_replicas: Option<usize>,

    /// Replace the peers of a store that is silent for longer than this, such as 90s or 30m
    /// [default: 30m]
    #[arg(long, value_name = "TIME")]
    pub max_store_down_time: Option<String>,

    /// Balance the size of the stores' data or the number of their peers [default: size]
    #[arg(long, value_name = "size|count")]
    pub region_schedule_policy: Option<String>,

    /// The log filter; the log goes to standard error [default: info]
    #[arg(long, value_name = "FILTER")]
    pub log: Option<String>,

    /// The certificates of encrypted connections.
    #[command(flatten)]
    pub security: SecurityFlags,
}

/// The complete settings.
#[derive(Debug, Clone)]
pub struct Settings {
    /// The address for stores and clients.
    pub addr: String,
    /// The address that clients and stores are told, if it is not that of the socket.
    pub advertise_addr: Option<String>,
    /// The address of the status pages, for people and Prometheus.
    pub status_addr: String,
    /// The data directory.
    pub data: PathBuf,
    /// The advertised addresses of all members, or none for a single scheduler.
    pub members: Vec<String>,
    /// True if a new cluster holds only raw keys.
    pub raw_only: bool,
    /// The log filter.
    pub log: String,
    /// The times of the garbage collector.
    pub gc: GcTimes,
    /// The settings of the scheduler itself.
    pub schedule: Config,
    /// The encryption of all connections, except those to the status pages.
    pub security: Security,
}

/// The file's settings for the collector of `tinykv scheduler`. Project 3 has no versions to collect.
#[derive(Debug, Default, Clone)]
pub struct GcTimes {
    /// The same as `--gc-interval`.
    pub interval: Option<String>,
    /// The same as `--gc-life-time`.
    pub life_time: Option<String>,
}

impl Settings {
    /// Combines the settings: flags override the file, and the file overrides the defaults.
    ///
    /// # Errors
    /// A message that names the file or the field, and the allowed values.
    pub fn read(flags: Flags) -> Result<Settings, String> {
        let file: FileConfig = read_config(flags.config.as_deref())?;
        let or = |flag: Option<String>, file: Option<String>, default: &str| {
            flag.or(file).unwrap_or_else(|| default.into())
        };
        let data = flags.data.or(file.data);
        let mut schedule = file.schedule;
        schedule.max_replicas = flags.max_replicas.or(file.max_replicas).or(schedule.max_replicas);
        schedule.max_store_down_time =
            flags.max_store_down_time.or(file.max_store_down_time).or(schedule.max_store_down_time);
        schedule.region_schedule_policy = flags
            .region_schedule_policy
            .or(file.region_schedule_policy)
            .or(schedule.region_schedule_policy);
        let mut members = flags.members;
        if members.is_empty() {
            members.extend(file.members.unwrap_or_default().split_terminator(',').map(Into::into));
        }
        let security = flags.security.or(file.security.into()).read()?;
        let addr = or(flags.addr, file.addr, "127.0.0.1:2379");
        let is_public =
            members.contains(&addr) || (members.is_empty() && is_usable_name(&addr, &security));
        let public_addr = is_public.then(|| addr.clone());
        Ok(Settings {
            addr,
            advertise_addr: flags.advertise_addr.or(file.advertise_addr).or(public_addr),
            status_addr: or(flags.status_addr, file.status_addr, "127.0.0.1:2381"),
            data: data.ok_or("`data` is missing: give a directory, with --data or in the file")?,
            members,
            raw_only: flags.raw_only || file.raw_only,
            log: or(flags.log, file.log, "info"),
            gc: GcTimes { interval: file.gc_interval, life_time: file.gc_life_time },
            schedule: schedule.check()?,
            security,
        })
    }

    /// Checks that `members` is empty, or is a group with the member at the address `own`.
    pub(super) fn check_members(&self, own: &str) -> Result<(), String> {
        let wrong = |why: &str| Err(format!("`members` is \"{}\": {why}", self.members.join(",")));
        let different: BTreeSet<&str> = self.members.iter().map(String::as_str).collect();
        let has_port = |address: &&str| {
            address.rsplit_once(':').is_some_and(|(_, port)| matches!(port.parse::<u16>(), Ok(1..)))
        };
        if !different.iter().all(has_port) || different.iter().any(|a| a.contains([' ', '/'])) {
            return wrong("give each address as HOST:PORT");
        }
        if ![0, 1, 3, 5].contains(&different.len()) || different.len() < self.members.len() {
            return wrong("give three or five different addresses");
        }
        if !different.is_empty() && !different.contains(own) {
            return wrong(&format!("add this member's address {own}, or give --advertise-addr"));
        }
        Ok(())
    }
}

impl Schedule {
    fn check(self) -> Result<Config, String> {
        let default = Config::default();
        let config = Config {
            max_replicas: self.max_replicas.unwrap_or(default.max_replicas),
            max_store_down_time: time(
                "max-store-down-time",
                self.max_store_down_time,
                default.max_store_down_time,
            )?,
            disconnect_after: time(
                "disconnect-after",
                self.disconnect_after,
                default.disconnect_after,
            )?,
            leader_schedule_limit: self
                .leader_schedule_limit
                .unwrap_or(default.leader_schedule_limit),
            region_schedule_limit: self
                .region_schedule_limit
                .unwrap_or(default.region_schedule_limit),
            replica_schedule_limit: self
                .replica_schedule_limit
                .unwrap_or(default.replica_schedule_limit),
            store_limit: self.store_limit.unwrap_or(default.store_limit),
            max_pending_peers: self.max_pending_peers.unwrap_or(default.max_pending_peers),
            region_schedule_policy: match self.region_schedule_policy.as_deref() {
                None => default.region_schedule_policy,
                Some("size") => Policy::Size,
                Some("count") => Policy::Count,
                Some(other) => {
                    return Err(format!(
                        "`region-schedule-policy` is \"{other}\": it may be \"size\" or \"count\""
                    ));
                }
            },
            leader_operator_timeout: time(
                "leader-operator-timeout",
                self.leader_operator_timeout,
                default.leader_operator_timeout,
            )?,
            region_operator_timeout: time(
                "region-operator-timeout",
                self.region_operator_timeout,
                default.region_operator_timeout,
            )?,
            ..default
        };
        if config.max_replicas.is_multiple_of(2) {
            let n = config.max_replicas;
            return Err(format!("`max-replicas` is {n}: it must be odd, such as 3 or 5"));
        }
        if config.store_limit == 0 {
            return Err("`store-limit` is 0: no store could ever get a peer. Use 1 or more".into());
        }
        if config.max_store_down_time < config.disconnect_after {
            let (down, silent) = (config.max_store_down_time, config.disconnect_after);
            return Err(format!(
                "`max-store-down-time` is {down} ms, less than `disconnect-after` ({silent} ms): a \
                 store's peers would be replaced before the store counts as silent. Use a longer \
                 time"
            ));
        }
        Ok(config)
    }
}

/// Reads a field with a time, which must not be zero.
fn time(field: &str, text: Option<String>, default: Millis) -> Result<Millis, String> {
    let Some(text) = text else { return Ok(default) };
    crate::process::parse_millis(&text).filter(|millis| *millis > 0).ok_or_else(|| {
        format!("`{field}` is \"{text}\": it must be a time such as \"500ms\", \"20s\" or \"30m\"")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_error_names_its_field() {
        let cases = [
            ("max-replicas = 2", "`max-replicas` is 2"),
            ("max-store-down-time = \"soon\"", "`max-store-down-time` is \"soon\""),
            ("disconnect-after = \"20\"", "`disconnect-after` is \"20\""),
            ("store-limit = 0", "`store-limit` is 0"),
            ("region-schedule-policy = \"mood\"", "`region-schedule-policy` is \"mood\""),
            ("max-store-down-time = \"1s\"", "`max-store-down-time` is 1000 ms"),
        ];
        for (line, complaint) in cases {
            let file: FileConfig =
                toml::from_str(&format!("[schedule]\n{line}")).expect("it is TOML");
            let said = file.schedule.check().expect_err(line);
            assert!(said.starts_with(complaint), "{line}: {said}");
        }
        let unknown = toml::from_str::<FileConfig>("adr = \"x\"").expect_err("no such field");
        assert!(unknown.to_string().contains("adr"), "{unknown}");
    }

    #[test]
    fn members_are_three_or_five_addresses_with_the_own_one() {
        let check = |list: &str| {
            let members = list.split_terminator(',').map(str::to_owned).collect();
            let flags = Flags { members, data: Some("d".into()), ..Flags::default() };
            Settings::read(flags)?.check_members("a:1")
        };
        for good in ["", "a:1", "b:1,a:1,c:1", "a:1,a:2,a:3,a:4,[::1]:5"] {
            assert_eq!(check(good), Ok(()), "{good}");
        }
        for (bad, advice) in [
            ("a:1,b:1", "three or five"),
            ("a:1,b:1,b:1,c:1", "three or five"),
            ("b:1,c:1,d:1", "add this member's address a:1"),
            ("a:1,b,c:1", "HOST:PORT"),
            ("a:1, b:1,c:1", "HOST:PORT"),
            ("a:1,http://b:1,c:1", "HOST:PORT"),
        ] {
            assert!(check(bad).is_err_and(|said| said.contains(advice)), "{bad}");
        }
    }

    #[test]
    fn times_have_units() {
        for (text, millis) in
            [("500ms", 500), ("20s", 20_000), ("30m", 1_800_000), ("2h", 7_200_000)]
        {
            assert_eq!(time("a", Some(text.into()), 0), Ok(millis));
        }
        for text in
            ["", "s", "5", "-5s", "5 s", "0s", "99999999999999999999s", "18446744073709551615h"]
        {
            assert!(time("a", Some(text.into()), 0).is_err(), "{text}");
        }
    }
}
