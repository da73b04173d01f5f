//! A scan or the deletion of a range must start in the region that it was sent to. The other end
//! may be outside: the handlers stop at the region's boundary. [`whole`] has the calls that a server
//! refuses instead.

mod whole;

use std::sync::Arc;

use futures_util::FutureExt as _;
use proto::kvrpcpb::{
    Context, KeyRange, RawBatchScanRequest, RawDeleteRangeRequest, RawPutRequest, RawScanRequest,
};
use proto::metapb::{Region, RegionEpoch};
use raftkv::region::check_start;
use standalone::engine::Direction;
use standalone::keys::{TAIL_START, raw_range};
use standalone::pd::SoloRegions;
use standalone::raw::{RawApi, respond};
use standalone::server::SystemClock;
use standalone::{MemStorage, latches::Latches};

/// Returns three regions: `a` to `z` is in the first two, which meet at `m`. Region 3 is the tail.
fn regions() -> [Region; 3] {
    let bounds = [&b""[..], b"m", &TAIL_START, b""];
    [1, 2, 3].map(|id: u64| {
        let at = usize::try_from(id).expect("small");
        Region {
            id,
            start_key: bounds[at - 1].to_vec().into(),
            end_key: bounds[at].to_vec().into(),
            region_epoch: Some(RegionEpoch { conf_ver: 1, version: 1 }),
            ..Default::default()
        }
    })
}

fn to(region: u64) -> Context {
    let region_epoch = Some(RegionEpoch { conf_ver: 1, version: 1 });
    Context { region_id: region, region_epoch, ..Default::default() }
}

fn filled() -> RawApi<SoloRegions<MemStorage>> {
    let storage = Arc::new(SoloRegions::new(Arc::new(MemStorage::new()), regions().to_vec()));
    let api = RawApi::new(storage, Latches::new(), Arc::new(SystemClock));
    for key in b'a'..=b'z' {
        let context = Some(to(if key < b'm' { 1 } else { 2 }));
        let (key, value) = (vec![key].into(), vec![key].into());
        let put = RawPutRequest { context, key, value, ..Default::default() };
        api.raw_put(put).now_or_never().expect("memory waits for nothing").expect("it is well");
    }
    api
}

/// The region, the bounds as in the request, and the first five keys. `None` stands for
/// `key_not_in_region`.
type Case = (u64, &'static str, &'static str, Option<&'static str>);

const FORWARD: [Case; 8] = [
    (1, "c", "x", Some("cdefg")),
    (1, "j", "x", Some("jkl")),
    (2, "m", "x", Some("mnopq")),
    (2, "c", "x", None),
    (1, "m", "x", None),
    (1, "n", "", None),
    (2, "", "", None),
    // An empty range starts nowhere and has no keys. The official client sends such ranges in
    // RawBatchScan.
    (1, "m", "m", Some("")),
];

const REVERSE: [Case; 8] = [
    (2, "x", "c", Some("wvuts")),
    (2, "p", "c", Some("onm")),
    (1, "m", "c", Some("lkjih")),
    (1, "x", "c", None),
    (2, "m", "c", None),
    // Without an upper bound, the scan starts in the tail region, which contains nothing. So the
    // region before the tail also answers.
    (2, "", "c", Some("zyxwv")),
    (3, "", "c", Some("")),
    (1, "", "c", None),
];

#[test]
fn a_scan_begins_in_its_region() {
    let api = filled();
    let cases = FORWARD.map(|case| (case, false)).into_iter();
    for ((region, start, end, right), reverse) in cases.chain(REVERSE.map(|case| (case, true))) {
        let what = format!("region {region}, {start:?} to {end:?}, reverse: {reverse}");
        let (start_key, end_key) = (start.into(), end.into());
        let scan = RawScanRequest {
            context: Some(to(region)),
            start_key,
            end_key,
            reverse,
            limit: 5,
            ..Default::default()
        };
        let (start_key, end_key) = (scan.start_key.clone(), scan.end_key.clone());
        let batch = RawBatchScanRequest {
            context: Some(to(region)),
            ranges: vec![KeyRange { start_key, end_key }],
            each_limit: 5,
            reverse,
            ..Default::default()
        };
        let one = respond(api.raw_scan(scan).now_or_never().expect("memory")).expect("well");
        let many =
            respond(api.raw_batch_scan(batch).now_or_never().expect("memory")).expect("well");
        for (error, kvs) in [(one.region_error, one.kvs), (many.region_error, many.kvs)] {
            let keys: Vec<u8> = kvs.iter().flat_map(|pair| pair.key.to_vec()).collect();
            let seen = match error {
                None => Some(String::from_utf8(keys).expect("letters")),
                Some(error) => {
                    assert!(error.key_not_in_region.is_some(), "{what}: {error:?}");
                    None
                }
            };
            assert_eq!(seen.as_deref(), right, "{what}");
        }

        // The stores of a cluster give the same answer.
        let (range, direction) = if reverse {
            (raw_range(end.as_bytes(), start.as_bytes()), Direction::Reverse)
        } else {
            (raw_range(start.as_bytes(), end.as_bytes()), Direction::Forward)
        };
        let region = &regions()[usize::try_from(region).expect("small") - 1];
        assert_eq!(check_start(region, &range, direction).is_ok(), right.is_some(), "{what}");
    }
}

#[test]
fn a_deleted_range_begins_in_its_region() {
    let api = filled();
    let left = |region| {
        let all = RawScanRequest {
            context: Some(to(region)),
            start_key: if region == 1 { "" } else { "m" }.into(),
            limit: 100,
            ..Default::default()
        };
        api.raw_scan(all).now_or_never().expect("memory").expect("well").kvs.len()
    };
    for (region, start, refused, rest) in
        [(2, "c", true, (12, 14)), (1, "c", false, (2, 14)), (2, "x", false, (2, 11))]
    {
        let delete = RawDeleteRangeRequest {
            context: Some(to(region)),
            start_key: start.into(),
            ..Default::default()
        };
        let answer = api.raw_delete_range(delete).now_or_never().expect("memory");
        let error = respond(answer).expect("well").region_error;
        let outside = error.is_some_and(|error| error.key_not_in_region.is_some());
        assert_eq!(outside, refused, "region {region}, from {start}");
        assert_eq!((left(1), left(2)), rest, "region {region}, from {start}");
    }
}
