//! Clusters of real processes: failures, repairs, upgrades and metrics.

pub(crate) mod addresses;
pub(crate) mod budgets;
pub(crate) mod clock_jumps;
pub(crate) mod copies;
pub(crate) mod costs;
pub(crate) mod data_dirs;
pub(crate) mod failpoints;
pub(crate) mod full_disks;
pub(crate) mod identity;
pub(crate) mod metrics;
pub(crate) mod multi_cluster;
pub(crate) mod overload;
pub(crate) mod placement;
pub(crate) mod raw_only;
pub(crate) mod real_cluster;
pub(crate) mod relay;
pub(crate) mod released;
pub(crate) mod safe_points;
pub(crate) mod schedulers;
pub(crate) mod sickness;
pub(crate) mod small_disks;
pub(crate) mod solo_pd;
pub(crate) mod taken_ids;
pub(crate) mod tasks;
pub(crate) mod txn_cluster;
