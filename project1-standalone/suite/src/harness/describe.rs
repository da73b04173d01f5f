//! The inputs and answers of stage 1 in words, for failures and traces.

use prost::Message;
use prost::bytes::Bytes;
use proto::errorpb;
use proto::kvrpcpb::{self as pb, KvPair};
use sim::failure::show;
use sim::notation::list;

use super::protocol::{Cf, Change, Fault, Input, Move, Pair, StorageError};
use super::world::cf_name;

/// A key and its value, or `None` if the key is absent.
pub(super) type Entry = (Bytes, Option<Bytes>);

/// A raw request, whatever its type.
#[derive(Default)]
pub(super) struct Request {
    pub text: String,
    /// The name of its column family.
    pub cf: String,
    /// The keys that it reads one by one.
    pub reads: Vec<Bytes>,
    /// The pairs that it writes if it succeeds, each with its time to live or 0.
    pub writes: Vec<(Entry, u64)>,
    /// The range that it deletes.
    pub deletes: Option<(Bytes, Bytes)>,
}

/// A raw response, whatever its type.
#[derive(Default)]
pub(super) struct Response {
    pub text: String,
    pub is_error: bool,
    /// True if a compare-and-swap has not written.
    pub has_kept_value: bool,
    /// The value of a call that reads one key.
    pub value: Option<Bytes>,
    pub pairs: Vec<KvPair>,
}

/// A raw request or response with a short text form.
pub trait Brief {
    /// Returns the text form, such as `RawPut "k"="v"`.
    fn brief(&self) -> String;
}

/// Formats an input as the call that it causes.
pub(super) fn input(input: &Input) -> String {
    match input {
        Input::Open { disk, .. } if disk.is_empty() => "starts empty".into(),
        Input::Open { .. } => "starts on what its disk holds".into(),
        Input::SetClock(second) => format!("the clock shows second {second}"),
        Input::SetTerm(term) => format!("the storage is in term {term}"),
        Input::Serve(region) => format!("the storage serves only r{region}"),
        Input::Fail(Fault::NotLeader) => "the storage will answer its next call: not leader".into(),
        Input::Fail(Fault::Disk) => "the disk will fail in the storage's next call".into(),
        Input::Write(batch) => format!("Storage::write({})", list(batch, ", ", change)),
        Input::OpenReader(number) => format!("Storage::reader(){}", reader(*number)),
        Input::Get { reader: number, cf, key } => {
            format!("get_cf({}){}", place(cf_name(*cf), key), reader(*number))
        }
        Input::Walk { reader: number, cf, start, end, reverse, moves: steps } => {
            let (range, way) = (range(start, end), flag(*reverse, ", reverse"));
            let (cf, reader) = (cf_name(*cf), reader(*number));
            format!("iter_cf({cf}, {range}{way}){reader}: {}", moves(steps))
        }
        Input::Calls { calls, .. } => {
            list(calls, " and ", |(method, bytes)| request(method, bytes).text)
        }
    }
}

/// Names a reader that a test keeps. One that serves a single read needs no name.
pub(super) fn reader(number: u32) -> String {
    if number == u32::MAX { String::new() } else { format!(" [reader {number}]") }
}

/// Formats the moves of a cursor: `advance x3, seek("b")`.
pub(crate) fn moves(moves: &[Move]) -> String {
    let runs: Vec<&[Move]> =
        moves.chunk_by(|a, b| matches!((a, b), (Move::Advance, Move::Advance))).collect();
    let one = |run: &&[Move]| match &run[0] {
        Move::Seek(key) => format!("seek({})", show(key)),
        Move::Advance if run.len() == 1 => "advance".into(),
        Move::Advance => format!("advance x{}", run.len()),
    };
    runs.iter().map(one).collect::<Vec<_>>().join(", ")
}

/// Formats the pairs of a walk. A move that has found nothing is `end`.
pub(crate) fn walk(pairs: &[Pair]) -> String {
    list(pairs, ", ", |found| found.as_ref().map_or("end".into(), |(key, value)| pair(key, value)))
}

fn change(change: &Change) -> String {
    let family = |cf: &Cf| family(cf_name(*cf));
    match change {
        Change::Put(cf, key, value) => format!("put {}{}", pair(key, value), family(cf)),
        Change::Delete(cf, key) => format!("delete {}{}", show(key), family(cf)),
        Change::DeleteRange(cf, start, end) => {
            format!("delete {}{}", range(start, end), family(cf))
        }
    }
}

/// Formats a key with its column family: `"k" in lock`.
pub(super) fn place(cf: &str, key: &[u8]) -> String {
    show(key) + &family(cf)
}

fn family(cf: &str) -> String {
    if ["", "default"].contains(&cf) { String::new() } else { format!(" in {cf}") }
}

/// Formats a value that may be absent.
pub(crate) fn value(value: Option<&[u8]>) -> String {
    value.map_or("absent".into(), show)
}

fn pair(key: &[u8], value: &[u8]) -> String {
    format!("{}={}", show(key), show(value))
}

fn range(start: &[u8], end: &[u8]) -> String {
    format!("[{}, {})", show(start), show(end))
}

fn flag(is_set: bool, text: &str) -> &str {
    if is_set { text } else { "" }
}

fn ttl(seconds: u64) -> String {
    if seconds == 0 { String::new() } else { format!(" ttl={seconds}") }
}

pub(super) fn error(error: &StorageError) -> String {
    let kind = if error.definite { "definite" } else { "outcome unknown" };
    format!("error ({kind}): {}", error.text)
}

fn read<M: Message + Default>(bytes: &[u8]) -> M {
    M::decode(bytes).unwrap_or_default()
}

/// Decodes a request.
pub(super) fn request(method: &str, bytes: &[u8]) -> Request {
    let mut all = Request::default();
    let keys = |keys: &[Bytes]| list(keys, " ", |key| show(key));
    let (arguments, cf) = match method {
        // Both requests have the same fields.
        "RawGet" | "RawGetKeyTTL" => {
            let pb::RawGetRequest { key, cf, .. } = read(bytes);
            all.reads.extend((method == "RawGet").then(|| key.clone()));
            (show(&key), cf)
        }
        "RawBatchGet" => {
            let pb::RawBatchGetRequest { keys: asked, cf, .. } = read(bytes);
            all.reads = asked;
            (keys(&all.reads), cf)
        }
        "RawPut" => {
            let put: pb::RawPutRequest = read(bytes);
            let text = pair(&put.key, &put.value) + &ttl(put.ttl) + flag(put.for_cas, " for_cas");
            all.writes.push(((put.key, Some(put.value)), put.ttl));
            (text, put.cf)
        }
        "RawBatchPut" => {
            let put: pb::RawBatchPutRequest = read(bytes);
            for (at, pair) in put.pairs.iter().enumerate() {
                let seconds = put.ttls.get(at).or(put.ttls.first()).copied().unwrap_or(0);
                all.writes.push(((pair.key.clone(), Some(pair.value.clone())), seconds));
            }
            let ttls = list(&put.ttls, "", |seconds| format!(" ttl={seconds}"));
            (list(&put.pairs, " ", |one| pair(&one.key, &one.value)) + &ttls, put.cf)
        }
        "RawDelete" => {
            let pb::RawDeleteRequest { key, cf, for_cas, .. } = read(bytes);
            all.writes.push(((key.clone(), None), 0));
            (show(&key) + flag(for_cas, " for_cas"), cf)
        }
        "RawBatchDelete" => {
            let pb::RawBatchDeleteRequest { keys: asked, cf, .. } = read(bytes);
            all.writes.extend(asked.iter().map(|key| ((key.clone(), None), 0)));
            (keys(&asked), cf)
        }
        "RawDeleteRange" => {
            let pb::RawDeleteRangeRequest { start_key, end_key, cf, .. } = read(bytes);
            let text = range(&start_key, &end_key);
            all.deletes = Some((start_key, end_key));
            (text, cf)
        }
        "RawScan" => {
            let scan: pb::RawScanRequest = read(bytes);
            let (start, end) = (show(&scan.start_key), show(&scan.end_key));
            let flags = [flag(scan.reverse, " reverse"), flag(scan.key_only, " key_only")].concat();
            (format!("start={start} end={end} limit={}{flags}", scan.limit), scan.cf)
        }
        "RawBatchScan" => {
            let scan: pb::RawBatchScanRequest = read(bytes);
            let ranges = list(&scan.ranges, " ", |one| range(&one.start_key, &one.end_key));
            let flags = [flag(scan.reverse, " reverse"), flag(scan.key_only, " key_only")].concat();
            (format!("{ranges} each_limit={}{flags}", scan.each_limit), scan.cf)
        }
        _ => {
            let cas: pb::RawCasRequest = read(bytes);
            let old =
                if cas.previous_not_exist { "absent".into() } else { show(&cas.previous_value) };
            let new = (!cas.delete).then_some(cas.value);
            let shown = value(new.as_deref());
            let text = format!("{} from {old} to {shown}{}", show(&cas.key), ttl(cas.ttl));
            all.writes.push(((cas.key, new), cas.ttl));
            (text, cas.cf)
        }
    };
    Request { text: format!("{method} {arguments}{}", family(&cf)), cf, ..all }
}

/// Decodes the response of a method.
pub(super) fn response(method: &str, bytes: &[u8]) -> Response {
    let mut all = Response::default();
    let (region_error, error, result) = match method {
        "RawGet" => {
            let got: pb::RawGetResponse = read(bytes);
            all.value = (!got.not_found).then(|| got.value.clone());
            let text = match (got.not_found, got.value.is_empty()) {
                (false, _) => show(&got.value),
                (true, true) => "not found".into(),
                (true, false) => format!("not found, with the value {}", show(&got.value)),
            };
            (got.region_error, got.error, text)
        }
        "RawGetKeyTTL" => {
            let got: pb::RawGetKeyTtlResponse = read(bytes);
            let text = if got.not_found { "not found".into() } else { format!("ttl={}", got.ttl) };
            (got.region_error, got.error, text)
        }
        // These three responses have the same fields.
        "RawBatchGet" | "RawScan" | "RawBatchScan" => {
            let pb::RawScanResponse { region_error, kvs } = read(bytes);
            let error = kvs.iter().find_map(|pair| pair.error.as_ref());
            let error = error.map(|error| format!("in a pair: {}{}", error.abort, error.retryable));
            let pairs = kvs.iter().map(|pair| (&pair.key[..], &pair.value[..]));
            let text = super::world::show_pairs(pairs);
            all.pairs = kvs;
            (region_error, error.unwrap_or_default(), text)
        }
        "RawCompareAndSwap" => {
            let cas: pb::RawCasResponse = read(bytes);
            all.has_kept_value = !cas.succeed;
            let old =
                if cas.previous_not_exist { "absent".into() } else { show(&cas.previous_value) };
            let verdict = if cas.succeed { "swapped" } else { "not swapped" };
            (cas.region_error, cas.error, format!("{verdict}; the key was {old}"))
        }
        // So do the responses of all other writes.
        _ => {
            let pb::RawPutResponse { region_error, error } = read(bytes);
            (region_error, error, "ok".into())
        }
    };
    let mut errors = Vec::from_iter(region_error.as_ref().map(refusal));
    errors.extend((!error.is_empty()).then(|| format!("error: {error}")));
    all.is_error = !errors.is_empty();
    Response { text: if all.is_error { errors.join("; ") } else { result }, ..all }
}

fn refusal(error: &errorpb::Error) -> String {
    let leader = error.not_leader.as_ref().and_then(|not_leader| not_leader.leader);
    let leader = leader.map(|peer| format!(" (the leader is on store {})", peer.store_id));
    format!("region error: {}{}", error.message, leader.unwrap_or_default())
}
