//! The settings of the binary: a TOML file, and flags that override it. The errors name the field
//! that is wrong.

use std::path::PathBuf;

use clap::Args;
use serde::Deserialize;

use standalone::server::{Security, SecurityFlags};

use super::Links;
use crate::process::{flag_text, is_usable_name, read_config};
use crate::security::SecurityTable;

/// The settings in the file. All fields are optional.
#[derive(Debug, Default, Clone, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
struct FileConfig {
    #[serde(deserialize_with = "flag_text")]
    scheduler: Option<String>,
    addr: Option<String>,
    advertise_addr: Option<String>,
    status_addr: Option<String>,
    data: Option<PathBuf>,
    cache_mib: Option<usize>,
    split_mib: Option<u64>,
    log_entries: Option<u64>,
    log_mib: Option<u64>,
    reserve_mib: Option<u64>,
    no_leases: Option<bool>,
    log: Option<String>,
    security: SecurityTable,
}

/// The flags. Each overrides the file.
#[derive(Debug, Default, Clone, Args)]
pub struct Flags {
    /// A TOML file with settings; its fields are the flags below without their dashes
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,

    /// The scheduler's address, or those of its members, separated by commas [default:
    /// 127.0.0.1:2379]
    #[arg(long, value_name = "HOST:PORT")]
    pub scheduler: Option<String>,

    /// The address for clients and other stores; port 0 picks a free port [default:
    /// 127.0.0.1:20160]
    #[arg(long, value_name = "HOST:PORT")]
    pub addr: Option<String>,

    /// The address that clients and stores are told, if it differs from --addr, as in a container
    /// or behind NAT
    #[arg(long, value_name = "HOST:PORT")]
    pub advertise_addr: Option<String>,

    /// The address of `/status` and `/metrics` [default: 127.0.0.1:0]
    #[arg(long, value_name = "HOST:PORT")]
    pub status_addr: Option<String>,

    /// The data directory, created if missing
    #[arg(long, value_name = "DIR")]
    pub data: Option<PathBuf>,

    /// Memory for the cached pages and entries of all regions, in MiB [default: 64]
    #[arg(long, value_name = "N")]
    pub cache_mib: Option<usize>,

    /// The size at which a region is split in two, in MiB [default: 16]
    #[arg(long, value_name = "N")]
    pub split_mib: Option<u64>,

    /// The number of entries at which a region's log is truncated; members that lack them get a
    /// snapshot [default: 10000]
    #[arg(long, value_name = "N")]
    pub log_entries: Option<u64>,

    /// The size of the entries in the logs of all regions together, in MiB. Use the same setting on
    /// all stores [default: 256]
    #[arg(long, value_name = "N")]
    pub log_mib: Option<u64>,

    /// The free disk space below which the store takes no new values, in MiB. Below half of it,
    /// the store takes no new transactions [default: 256, or a quarter of a small disk]
    #[arg(long, value_name = "N")]
    pub reserve_mib: Option<u64>,

    /// Start even if the directory is an older copy. This can lose acknowledged writes in the whole
    /// cluster: use it only if most stores are lost
    #[arg(long)]
    pub accept_older_copy: bool,

    /// Ask a majority before each read, instead of using leases, which rely on clocks that run at
    /// about the same speed. Use the same setting on all stores
    #[arg(long)]
    pub no_leases: bool,

    /// The log filter, such as `info` or `debug`; the log goes to standard error [default: info]
    #[arg(long, value_name = "FILTER")]
    pub log: Option<String>,

    /// The certificates of encrypted connections.
    #[command(flatten)]
    pub security: SecurityFlags,
}

/// The complete settings of a store.
#[derive(Debug, Clone)]
pub struct Settings {
    /// The scheduler's address, or those of its members with commas between them.
    pub scheduler: String,
    /// The address for clients and other stores.
    pub addr: String,
    /// The address that clients and stores are told, if it is not that of the socket.
    pub advertise_addr: Option<String>,
    /// The address of the status pages and the metrics.
    pub status_addr: String,
    /// The data directory.
    pub data: PathBuf,
    /// Memory for all caches, in bytes.
    pub cache_bytes: usize,
    /// The size at which a region is split, in bytes.
    pub split_bytes: u64,
    /// The number of entries at which a log is truncated.
    pub log_entries: u64,
    /// The size of the entries in all logs together, in bytes.
    pub log_bytes: u64,
    /// The free disk space below which the store takes no new values. The default depends on the disk.
    pub reserve_bytes: Option<u64>,
    /// True if the store starts although its directory is an older copy.
    pub accepts_older_copy: bool,
    /// True if a leader may read without asking a majority while its lease is valid, that is, while
    /// no other leader can have been elected. Must be the same on all stores.
    pub leases: bool,
    /// The log filter.
    pub log: String,
    /// The encryption of all connections, except those to the status pages.
    pub security: Security,
    /// Links between stores that a test or the playground may cut.
    pub links: Links,
}

impl Settings {
    /// Returns the default settings for a store with this data directory.
    pub fn new(data: impl Into<PathBuf>) -> Settings {
        Settings {
            scheduler: "127.0.0.1:2379".into(),
            addr: "127.0.0.1:20160".into(),
            advertise_addr: None,
            status_addr: "127.0.0.1:0".into(),
            data: data.into(),
            cache_bytes: 64 << 20,
            split_bytes: 16 << 20,
            log_entries: 10_000,
            log_bytes: 256 << 20,
            reserve_bytes: None,
            accepts_older_copy: false,
            leases: true,
            log: "info".into(),
            security: Security::default(),
            links: Links::default(),
        }
    }

    /// Combines the settings: flags override the file, and the file overrides the defaults.
    ///
    /// # Errors
    /// A message that names the file or the field, and the allowed values.
    pub fn read(flags: Flags) -> Result<Settings, String> {
        let file: FileConfig = read_config(flags.config.as_deref())?;
        let data = flags.data.or(file.data);
        let data = data.ok_or("`data` is missing: give a directory, with --data or in the file")?;
        let usual = Settings::new(data);
        let cache = flags.cache_mib.or(file.cache_mib);
        let cache = mib("cache-mib", cache.map(|n| n as u64), usual.cache_bytes as u64)?;
        let log_entries = flags.log_entries.or(file.log_entries).unwrap_or(usual.log_entries);
        if log_entries == 0 {
            return Err("`log-entries` is 0: a log must hold at least one entry".into());
        }
        let security = flags.security.or(file.security.into()).read()?;
        let addr = flags.addr.or(file.addr).unwrap_or(usual.addr);
        let host_name = is_usable_name(&addr, &security).then(|| addr.clone());
        let reserve_mib = flags.reserve_mib.or(file.reserve_mib);
        Ok(Settings {
            scheduler: flags.scheduler.or(file.scheduler).unwrap_or(usual.scheduler),
            addr,
            advertise_addr: flags.advertise_addr.or(file.advertise_addr).or(host_name),
            status_addr: flags.status_addr.or(file.status_addr).unwrap_or(usual.status_addr),
            data: usual.data,
            cache_bytes: usize::try_from(cache).unwrap_or(usize::MAX),
            split_bytes: mib("split-mib", flags.split_mib.or(file.split_mib), usual.split_bytes)?,
            log_entries,
            log_bytes: mib("log-mib", flags.log_mib.or(file.log_mib), usual.log_bytes)?,
            reserve_bytes: reserve_mib.map(|mib| mib.saturating_mul(1 << 20)),
            accepts_older_copy: flags.accept_older_copy,
            leases: !(flags.no_leases || file.no_leases.unwrap_or(false)),
            log: flags.log.or(file.log).unwrap_or(usual.log),
            security,
            links: usual.links,
        })
    }
}

/// Converts a setting in MiB to bytes. `usual` is the default in bytes.
fn mib(field: &str, given: Option<u64>, usual: u64) -> Result<u64, String> {
    match given {
        None => Ok(usual),
        Some(n) if (1..=1 << 20).contains(&n) => Ok(n << 20),
        Some(n) => Err(format!("`{field}` is {n}: it must be 1 to 1048576")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_error_names_its_field() {
        let flags = || Flags { data: Some("d".into()), ..Flags::default() };
        let cases = [
            (Flags::default(), "`data` is missing"),
            (Flags { split_mib: Some(0), ..flags() }, "`split-mib` is 0"),
            (Flags { cache_mib: Some(0), ..flags() }, "`cache-mib` is 0"),
            (Flags { log_entries: Some(0), ..flags() }, "`log-entries` is 0"),
            (Flags { log_mib: Some(0), ..flags() }, "`log-mib` is 0"),
            (Flags { config: Some("/nowhere.toml".into()), ..flags() }, "--config /nowhere.toml"),
        ];
        for (flags, complaint) in cases {
            let said = Settings::read(flags).expect_err(complaint);
            assert!(said.starts_with(complaint), "{said}");
        }
        let unknown = toml::from_str::<FileConfig>("adr = \"x\"").expect_err("no such field");
        assert!(unknown.to_string().contains("adr"), "{unknown}");
    }
}
