//! Tests the store's service without a network: calls whose client has disconnected, and the gRPC
//! status for errors that have no place in a response.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::FutureExt as _;
use proto::kvrpcpb::{
    Context, KvPair, RawBatchDeleteRequest, RawBatchPutRequest, RawCasRequest,
    RawDeleteRangeRequest, RawDeleteRequest, RawGetRequest, RawPutRequest,
};
use proto::tikvpb::tikv_server::Tikv as _;
use tokio::sync::Semaphore;
use tonic::body::Body;
use tonic::codegen::{Service as _, http};
use tonic::{Code, Request, Status};

use crate::latches::Latches;
use crate::raw::RawApi;
use crate::server::holes::HOLES;
use crate::server::{SystemClock, TikvService, TimeLimit};
use crate::storage::{MemReader, MemStorage};
use crate::{Error, Modify, Result, Storage};

/// A storage in memory. Its writes report that they have started, and wait for permission to
/// finish.
#[derive(Default)]
struct Gated {
    memory: MemStorage,
    entered: Gate,
    permits: Gate,
}

struct Gate(Semaphore);

impl Default for Gate {
    fn default() -> Self {
        Gate(Semaphore::new(0))
    }
}

impl Gate {
    fn open(&self) {
        self.0.add_permits(1);
    }

    async fn pass(&self) {
        self.0.acquire().await.unwrap().forget();
    }
}

impl Storage for Gated {
    type Reader = MemReader;

    async fn write(&self, context: &Context, batch: Vec<Modify>) -> Result<()> {
        self.entered.open();
        self.permits.pass().await;
        self.memory.write(context, batch).await
    }

    async fn reader(&self, context: &Context) -> Result<MemReader> {
        self.memory.reader(context).await
    }
}

/// A call that reaches the client's time limit ends with DEADLINE_EXCEEDED. (tonic's server alone
/// would answer CANCELLED.)
#[tokio::test]
#[holes::skip_if_unwritten]
async fn a_call_ends_at_the_limit_of_its_client() {
    HOLES.require("this test", &["1"]).unwrap();
    let storage = Arc::new(Gated::default());
    let raw = RawApi::new(storage.clone(), Latches::new(), Arc::new(SystemClock));
    let mut service = TimeLimit::new(TikvService::new(raw).into_server());
    let put = |limit: &str| {
        // In a gRPC frame, an empty message is five zero bytes.
        let request = http::Request::post("/tikvpb.Tikv/RawPut").header("grpc-timeout", limit);
        request.body(Body::new("\0\0\0\0\0".to_owned())).unwrap()
    };
    let answer = service.call(put("20m")).await.unwrap();
    let status = Status::from_header_map(answer.headers()).unwrap();
    assert_eq!(status.code(), Code::DeadlineExceeded, "{status}");

    storage.permits.open();
    storage.permits.open();
    let answer = service.call(put("1M")).await.unwrap();
    assert!(Status::from_header_map(answer.headers()).is_none(), "it was done in time");
}

/// A client replaces "absent" with `a` and disconnects during the write. A second client that
/// replaces "absent" with `b` must wait and then find `a`. Otherwise `b` would overwrite a value
/// that the second client never saw.
#[tokio::test]
#[holes::skip_if_unwritten]
async fn a_client_that_hangs_up_does_not_let_go_of_its_latch() {
    HOLES.require("this test", &["1"]).unwrap();
    let storage = Arc::new(Gated::default());
    let raw = RawApi::new(storage.clone(), Latches::new(), Arc::new(SystemClock));
    let service = TikvService::new(raw);
    let swap = |value: &'static str| {
        Request::new(RawCasRequest {
            key: "k".into(),
            value: value.into(),
            previous_not_exist: true,
            ..Default::default()
        })
    };

    let mut first = service.raw_compare_and_swap(swap("a"));
    assert!(first.as_mut().now_or_never().is_none());
    storage.entered.pass().await;
    drop(first);

    let mut second = service.raw_compare_and_swap(swap("b"));
    assert!(second.as_mut().now_or_never().is_none());
    // There are two permits, so a write of the second client would not block.
    storage.permits.open();
    storage.permits.open();
    let answer = second.await.unwrap().into_inner();
    assert!(!answer.succeed, "the second swap did not see the first, which was in progress");
    assert_eq!(answer.previous_value, "a");
}

/// Sends one of the writes that take no latch, for the key `k`.
async fn write_blindly(service: TikvService<Gated>, call: usize) {
    let (key, value) = (Bytes::from("k"), Bytes::from("put"));
    let put = RawPutRequest { key: key.clone(), value: value.clone(), ..Default::default() };
    let pairs = vec![KvPair { key: key.clone(), value, ..Default::default() }];
    let puts = RawBatchPutRequest { pairs, ..Default::default() };
    let delete = RawDeleteRequest { key: key.clone(), ..Default::default() };
    let deletes = RawBatchDeleteRequest { keys: vec![key.clone()], ..Default::default() };
    let range = RawDeleteRangeRequest { start_key: key, end_key: "l".into(), ..Default::default() };
    let answer = match call {
        0 => service.raw_put(Request::new(put)).await.map(drop),
        1 => service.raw_batch_put(Request::new(puts)).await.map(drop),
        2 => service.raw_delete(Request::new(delete)).await.map(drop),
        3 => service.raw_batch_delete(Request::new(deletes)).await.map(drop),
        _ => service.raw_delete_range(Request::new(range)).await.map(drop),
    };
    answer.unwrap();
}

#[tokio::test]
#[holes::skip_if_unwritten]
async fn a_swap_does_not_undo_a_write_that_is_on_its_way() {
    HOLES.require("this test", &["1"]).unwrap();
    for call in 0..5 {
        let storage = Arc::new(Gated::default());
        let raw = RawApi::new(storage.clone(), Latches::new(), Arc::new(SystemClock));
        let service = TikvService::new(raw);
        let (key, value) = (Bytes::from("k"), Bytes::from("old"));
        let put = RawPutRequest { key: key.clone(), value: value.clone(), ..Default::default() };
        storage.permits.open();
        service.raw_put(Request::new(put)).await.unwrap();
        storage.entered.pass().await;

        let write = tokio::spawn(write_blindly(service.clone(), call));
        storage.entered.pass().await;
        let swap = RawCasRequest { key, previous_value: value, ..Default::default() };
        let mut swap = service.raw_compare_and_swap(Request::new(swap));
        assert!(swap.as_mut().now_or_never().is_none());
        // The test has one thread, so this lets the swap run as far as it can.
        tokio::task::yield_now().await;
        storage.permits.open();
        storage.permits.open();
        write.await.unwrap();
        assert!(!swap.await.unwrap().into_inner().succeed, "call {call} was undone");
    }
}

/// A storage whose reads and writes fail.
struct Broken(Error);

impl Storage for Broken {
    type Reader = MemReader;

    async fn write(&self, _: &Context, _: Vec<Modify>) -> Result<()> {
        Err(self.0.clone())
    }

    async fn reader(&self, _: &Context) -> Result<MemReader> {
        Err(self.0.clone())
    }
}

#[tokio::test]
#[holes::skip_if_unwritten]
async fn a_repeated_swap_does_not_deny_its_own_write() {
    HOLES.require("this test", &["1"]).unwrap();
    let raw = RawApi::new(Arc::new(MemStorage::new()), Latches::new(), Arc::new(SystemClock));
    let service = TikvService::new(raw);
    let swap = async |is_retry_request| {
        let request = RawCasRequest {
            context: Some(Context { is_retry_request, ..Default::default() }),
            key: "key".into(),
            previous_not_exist: true,
            ..Default::default()
        };
        let answer =
            service.raw_compare_and_swap(Request::new(request)).await.unwrap().into_inner();
        (answer.succeed, answer.error.contains("unknown"))
    };
    assert_eq!(swap(true).await, (true, false), "the first attempt was lost");
    assert_eq!(swap(true).await, (false, true), "the answer was lost");
    assert_eq!(swap(false).await, (false, false), "another client has lost the race");
}

#[tokio::test]
#[holes::skip_if_unwritten]
async fn local_damage_is_a_status() {
    let corrupt = Error::Corrupt { file: "kv.redb".into(), what: "a checksum".into() };
    let failed = Error::Io { doing: "commit a batch", what: "no space left".into() };
    for (error, code) in [(corrupt, Code::DataLoss), (failed, Code::Unavailable)] {
        let storage = Arc::new(Broken(error.clone()));
        let raw = RawApi::new(storage, Latches::new(), Arc::new(SystemClock));
        let service = TikvService::new(raw);
        let read = service.raw_get(Request::new(RawGetRequest::default())).await.unwrap_err();
        let write = service.raw_put(Request::new(RawPutRequest::default())).await.unwrap_err();
        for status in [read, write] {
            assert_eq!((status.code(), status.message()), (code, &error.to_string()[..]));
        }
    }
}
