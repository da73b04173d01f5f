//! The table `[security]` of the configuration files, with the keys of TiKV and PD.

use std::path::PathBuf;

use serde::Deserialize;
use standalone::server::SecurityFlags;

/// The paths of the certificates. Each has the same meaning as the flag in [`SecurityFlags`].
#[derive(Debug, Default, Clone, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct SecurityTable {
    /// The flag `--cacert`. TiKV calls it `ca-path`, and PD calls it `cacert-path`.
    #[serde(rename = "ca-path", alias = "cacert-path")]
    ca: Option<PathBuf>,
    /// The flag `--cert`.
    #[serde(rename = "cert-path")]
    cert: Option<PathBuf>,
    /// The flag `--key`.
    #[serde(rename = "key-path")]
    key: Option<PathBuf>,
}

impl From<SecurityTable> for SecurityFlags {
    fn from(table: SecurityTable) -> SecurityFlags {
        SecurityFlags { cacert: table.ca, cert: table.cert, key: table.key }
    }
}
