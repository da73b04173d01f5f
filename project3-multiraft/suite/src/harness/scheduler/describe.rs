//! The inputs and answers of stage 3C in words.

use proto::metapb::{Region, Store};
use proto::pdpb::{self, OperatorStatus, RegionHeartbeatRequest, ResponseHeader};
use serde::de::DeserializeOwned;
use serde_bytes::ByteBuf;
use sim::notation::{count, list, plain};
use sim::seam::read_frame;

use super::protocol::{Change, HISTORY, Input, PLACES, PLAN, PUT_REGION, Settings, Step};
use crate::harness::notation::{self, read};

/// Formats an input as the call that it causes.
pub(super) fn input(input: &Input) -> String {
    match input {
        Input::Open { settings: all, saved, .. } => {
            format!("starts with {}; {}", count(saved.len(), "saved pair"), settings(all))
        }
        Input::Calls(calls, _) => list(calls, " and ", |(method, bytes)| call(method, bytes)),
        Input::Tick(now) => format!("a tick at {} ms", now.uptime),
        Input::Admin(region, all, _) => format!("an operator for r{region}: {}", changes(all)),
        Input::RemoveStore(store, _) => format!("remove the store s{store}"),
        Input::Look(one, region) => {
            format!("is `{}` done in {}?", step(one), notation::placed(&read(region)))
        }
        Input::Advance { steps: all, at, conf_ver, started, region, now, timeout } => {
            let operator = if all.is_empty() {
                "the same operator".into()
            } else {
                let steps = steps(all);
                format!("[{steps}], {at} done, begun at {started} ms and conf_ver {conf_ver}")
            };
            let region = notation::placed(&read(region));
            format!("Operator::advance at {now} ms, timeout {timeout} ms: {operator}; {region}")
        }
    }
}

fn settings(all: &Settings) -> String {
    format!(
        "max_replicas={}, limits: leader={} region={} replica={} store={}, policy={}",
        all.max_replicas,
        all.leader_schedule_limit,
        all.region_schedule_limit,
        all.replica_schedule_limit,
        all.store_limit,
        if all.by_count { "count" } else { "size" }
    )
}

fn changes(all: &[Change]) -> String {
    list(all, ", ", |change| change.describe())
}

fn steps(all: &[Step]) -> String {
    all.iter().map(step).collect::<Vec<_>>().join(", ")
}

fn step(step: &Step) -> String {
    match step {
        Step::AddLearner(store, peer) => format!("add learner {peer} on s{store}"),
        Step::AddPeer(store, peer) => format!("add {peer} on s{store}"),
        Step::Promote(store, peer) => format!("promote {peer} on s{store}"),
        Step::Transfer(store) => format!("transfer to s{store}"),
        Step::Remove(store) => format!("remove the peer on s{store}"),
    }
}

fn frame<T: DeserializeOwned + Default>(mut bytes: &[u8]) -> T {
    read_frame(&mut bytes).ok().flatten().unwrap_or_default()
}

fn store_ids(ids: &[u64]) -> String {
    if ids.is_empty() { "none".into() } else { list(ids, " ", |id| format!("s{id}")) }
}

/// Formats one call of [`Input::Calls`].
pub(super) fn call(method: &str, bytes: &[u8]) -> String {
    match method {
        PUT_REGION => format!("{method}({})", notation::heartbeat(&read(bytes))),
        PLAN => {
            let (region, all, promoted): (ByteBuf, Vec<Change>, Vec<u64>) = frame(bytes);
            let promoted = list(&promoted, "", |store| format!(", promote s{store}"));
            format!("{method}: {}{promoted}; {}", changes(&all), notation::placed(&read(&region)))
        }
        _ => notation::request(method, bytes),
    }
}

pub(super) fn status(code: i32) -> &'static str {
    OperatorStatus::try_from(code).map_or("an unknown status", |status| status.as_str_name())
}

/// Formats the answer to a call. `Err` is a refusal.
pub(super) fn answer(method: &str, bytes: &[u8]) -> Result<String, String> {
    let header = match method {
        PUT_REGION => return Ok(String::from_utf8_lossy(bytes).into_owned()),
        PLAN => {
            let (all, drawn): (Vec<Step>, u64) = frame(bytes);
            return Ok(format!("[{}]; ids drawn: {drawn}", steps(&all)));
        }
        PLACES => {
            let (targets, sources): (Vec<u64>, Vec<u64>) = frame(bytes);
            return Ok(format!(
                "targets: {}; sources: {}",
                store_ids(&targets),
                store_ids(&sources)
            ));
        }
        HISTORY => {
            let ends: Vec<i32> = frame(bytes);
            let each = list(&ends, "", |code| format!(", {}", status(*code)));
            return Ok(format!("{} ended{each}", count(ends.len(), "operator")));
        }
        "RegionHeartbeat" => read::<ResponseHeader>(bytes),
        // Every response has its header in field 1.
        _ => read::<pdpb::BootstrapResponse>(bytes).header.unwrap_or_default(),
    };
    match header.error {
        Some(error) => {
            Err(format!("refused with {}: {}", error.r#type().as_str_name(), error.message))
        }
        None => Ok(result(method, bytes)),
    }
}

fn result(method: &str, bytes: &[u8]) -> String {
    let store = |store: &Store| format!("s{} ({})", store.id, store.state().as_str_name());
    match method {
        "IsBootstrapped" => read::<pdpb::IsBootstrappedResponse>(bytes).bootstrapped.to_string(),
        "AllocID" => format!("the id {}", read::<pdpb::AllocIdResponse>(bytes).id),
        "Tso" => notation::timestamp(read::<pdpb::TsoResponse>(bytes).timestamp),
        "GetStore" => {
            read::<pdpb::GetStoreResponse>(bytes).store.as_ref().map_or("no store".into(), store)
        }
        "GetAllStores" => list(&read::<pdpb::GetAllStoresResponse>(bytes).stores, ", ", store),
        "GetRegion" | "GetPrevRegion" | "GetRegionByID" => {
            let pdpb::GetRegionResponse { region, leader, down_peers, pending_peers, .. } =
                read(bytes);
            let beat = RegionHeartbeatRequest {
                region,
                leader,
                down_peers,
                pending_peers,
                ..Default::default()
            };
            notation::placed(&beat)
        }
        "ScanRegions" => {
            let found = read::<pdpb::ScanRegionsResponse>(bytes).region_metas;
            let one =
                |r: &Region| format!("r{} {}", r.id, notation::range(&r.start_key, &r.end_key));
            format!("{}: {}", count(found.len(), "region"), list(&found, ", ", one))
        }
        "AskSplit" => {
            let ids: pdpb::AskSplitResponse = read(bytes);
            notation::new_region(ids.new_region_id, &ids.new_peer_ids)
        }
        "AskBatchSplit" => {
            let ids = read::<pdpb::AskBatchSplitResponse>(bytes).ids;
            list(&ids, "; ", |id| notation::new_region(id.new_region_id, &id.new_peer_ids))
        }
        "GetOperator" => {
            let operator: pdpb::GetOperatorResponse = read(bytes);
            format!("{}: {}", status(operator.status), operator.desc.escape_ascii())
        }
        "GetGCSafePoint" => read::<pdpb::GetGcSafePointResponse>(bytes).safe_point.to_string(),
        "UpdateGCSafePoint" => {
            read::<pdpb::UpdateGcSafePointResponse>(bytes).new_safe_point.to_string()
        }
        "UpdateServiceGCSafePoint" => {
            let lowest: pdpb::UpdateServiceGcSafePointResponse = read(bytes);
            format!("the lowest is {} at {}", plain(&lowest.service_id), lowest.min_safe_point)
        }
        _ => "ok".into(),
    }
}

/// Formats a saved pair: `region r7`, `id_bound=2000`, or `deletes region r7`.
pub(super) fn saved(key: &[u8], value: Option<&[u8]>) -> String {
    let number = |bytes: &[u8]| bytes.try_into().ok().map(u64::from_be_bytes);
    let id_after = |prefix: &[u8]| key.strip_prefix(prefix).and_then(number);
    let name = match (id_after(b"region/"), id_after(b"store/")) {
        (Some(id), _) => format!("r{id}"),
        (_, Some(id)) => format!("s{id}"),
        _ => {
            let value = value.and_then(number).map(|value| format!("={value}"));
            plain(key) + &value.unwrap_or_default()
        }
    };
    if value.is_some() { name } else { format!("the deletion of {name}") }
}
