//! Tests BatchCommands: many calls over one stream, as the Go client sends them.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use futures_util::stream;
use interop::server::Server;
use proto::kvrpcpb::{
    BufferBatchGetRequest, FlushRequest, GetRequest, KeyError, Mutation, Op,
    PessimisticLockRequest, PrewriteRequest, RawBatchDeleteRequest, RawBatchScanRequest,
    RawCoprocessorRequest, RawGetRequest, RawPutRequest,
};
use proto::tikvpb::batch_commands_request::{Request, request::Cmd};
use proto::tikvpb::batch_commands_response::response::Cmd as Answer;
use proto::tikvpb::tikv_client::TikvClient;
use proto::tikvpb::{BatchCommandsEmptyRequest, BatchCommandsRequest, BatchCommandsResponse};
use standalone::server::net::GRACE;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::time::timeout;
use tonic::Streaming;
use tonic::transport::Endpoint;

/// The time limit for an answer that should arrive at once.
const TIMEOUT: Duration = Duration::from_secs(180);

/// A BatchCommands stream and its responses.
struct Stream {
    commands: Option<UnboundedSender<BatchCommandsRequest>>,
    answers: Streaming<BatchCommandsResponse>,
    /// The request's number and the response, in the order of arrival.
    arrived: Vec<(u64, Option<Answer>)>,
}

impl Stream {
    async fn open(server: &Server) -> Stream {
        let addr = format!("http://{}", server.addr);
        let channel = Endpoint::from_shared(addr).unwrap().connect().await.unwrap();
        let (commands, mut waiting) = unbounded_channel();
        let answers = TikvClient::new(channel)
            .batch_commands(stream::poll_fn(move |context| waiting.poll_recv(context)))
            .await
            .unwrap()
            .into_inner();
        Stream { commands: Some(commands), answers, arrived: Vec::new() }
    }

    /// Sends one frame with these commands.
    fn send(&self, commands: impl IntoIterator<Item = (u64, Cmd)>) {
        let commands = commands.into_iter();
        let commands = commands.map(|(number, cmd)| (number, Request { cmd: Some(cmd) }));
        let (request_ids, requests) = commands.unzip();
        self.send_frame(BatchCommandsRequest { requests, request_ids });
    }

    /// Sends a frame as it is, even an invalid one.
    fn send_frame(&self, frame: BatchCommandsRequest) {
        self.commands.as_ref().expect("the stream is open").send(frame).expect("it is read");
    }

    /// Reads the next frame. Returns `None` if the stream has ended.
    async fn next(&mut self) -> Option<()> {
        let frame = timeout(TIMEOUT, self.answers.message()).await.expect("an answer in time");
        let frame = frame.expect("the stream is well")?;
        assert_eq!(frame.request_ids.len(), frame.responses.len(), "each answer has one number");
        let answers = frame.responses.into_iter().map(|answer| answer.cmd);
        self.arrived.extend(frame.request_ids.into_iter().zip(answers));
        Some(())
    }

    /// Reads until `count` answers have arrived, including earlier ones.
    async fn until(&mut self, count: usize) {
        while self.arrived.len() < count {
            self.next().await.expect("the stream goes on");
        }
    }

    fn answer(&self, number: u64) -> Option<&Answer> {
        let found: Vec<_> = self.arrived.iter().filter(|(n, _)| *n == number).collect();
        assert_eq!(found.len(), 1, "one answer to {number}");
        found[0].1.as_ref()
    }

    /// Returns the text of an answer that the Go client reports without a retry.
    fn refusal(&self, number: u64) -> &str {
        let error = match self.answer(number) {
            Some(Answer::Get(answer)) => &answer.region_error,
            Some(Answer::RawPut(answer)) => &answer.region_error,
            Some(Answer::RawBatchDelete(answer)) => &answer.region_error,
            Some(Answer::RawBatchScan(answer)) => &answer.region_error,
            Some(Answer::RawCoprocessor(answer)) => &answer.region_error,
            other => panic!("{number} is not refused: {other:?}"),
        };
        let error = error.as_ref().expect("it has a region error");
        assert!(error.raft_entry_too_large.is_some(), "{error:?}");
        &error.message
    }

    fn position(&self, number: u64) -> usize {
        self.arrived.iter().position(|(n, _)| *n == number).expect("it was answered")
    }
}

fn put(key: &str) -> Cmd {
    let (key, value) = (key.to_owned().into(), "v".into());
    Cmd::RawPut(RawPutRequest { key, value, ..Default::default() })
}

fn get(key: &str) -> Cmd {
    Cmd::RawGet(RawGetRequest { key: key.to_owned().into(), ..Default::default() })
}

fn empty(test_id: u64, delay_time: u64) -> Cmd {
    Cmd::Empty(BatchCommandsEmptyRequest { test_id, delay_time })
}

/// The client can choose any request numbers. Each command gets exactly one answer, of the matching
/// type.
#[tokio::test]
async fn each_command_has_one_answer() {
    let server = Server::playground(None);
    let mut stream = Stream::open(&server).await;
    let number = |n: u64| n.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    stream.send((0..100).map(|n| (number(n), put(&format!("k{n}")))));
    stream.until(100).await;
    stream.send((0..100).map(|n| (number(1000 + n), get(&format!("k{n}")))));
    let start = 7 << 18;
    let prewrite = PrewriteRequest {
        mutations: vec![Mutation { op: Op::Put.into(), key: "t".into(), ..Default::default() }],
        primary_lock: "t".into(),
        start_version: start,
        lock_ttl: 60_000,
        ..Default::default()
    };
    stream.send([(1, Cmd::Prewrite(prewrite))]);
    stream.until(201).await;
    stream.send([
        (2, Cmd::Get(GetRequest { key: "t".into(), version: start + 1, ..Default::default() })),
        (3, empty(77, 0)),
    ]);
    stream.until(203).await;
    for n in 0..100 {
        assert!(matches!(stream.answer(number(n)), Some(Answer::RawPut(a)) if a.error.is_empty()));
        let got = stream.answer(number(1000 + n));
        assert!(matches!(got, Some(Answer::RawGet(a)) if a.value == "v"), "{got:?}");
    }
    assert!(matches!(stream.answer(1), Some(Answer::Prewrite(a)) if a.errors.is_empty()));
    let locked = stream.answer(2);
    let is_locked = |answer: &Answer| matches!(answer, Answer::Get(a) if a.error.as_ref().is_some_and(|e| e.locked.is_some()));
    assert!(locked.is_some_and(is_locked), "{locked:?}");
    assert!(matches!(stream.answer(3), Some(Answer::Empty(a)) if a.test_id == 77));
}

/// A command that waits for a lock or for a delay does not block the commands behind it.
#[tokio::test]
async fn a_command_that_waits_is_overtaken() {
    let server = Server::playground(None);
    let mut stream = Stream::open(&server).await;
    let lock = |start: u64, wait_timeout| {
        Cmd::PessimisticLock(PessimisticLockRequest {
            mutations: vec![Mutation {
                op: Op::PessimisticLock.into(),
                key: "k".into(),
                ..Default::default()
            }],
            primary_lock: "k".into(),
            start_version: start << 18,
            for_update_ts: start << 18,
            lock_ttl: 60_000,
            wait_timeout,
            ..Default::default()
        })
    };
    stream.send([(1, lock(7, 0))]);
    stream.until(1).await;
    stream.send([(2, lock(8, 900)), (3, empty(0, 600)), (4, put("a")), (5, get("none"))]);
    stream.until(5).await;
    let place = |number| stream.position(number);
    assert!(
        place(4) < place(3) && place(5) < place(3) && place(3) < place(2),
        "{:?}",
        stream.arrived
    );
    let refused = stream.answer(2);
    let is_locked = |answer: &Answer| matches!(answer, Answer::PessimisticLock(a) if a.errors.iter().any(|e| e.locked.is_some()));
    assert!(refused.is_some_and(is_locked), "{refused:?}");
}

/// A bad command gets an answer of its own, and so do the good commands beside and behind it. The
/// first three bad commands are an empty command, one that the server does not support, and one
/// with an unknown column family. The fourth has an answer that is too large. A normal call would
/// end with a gRPC status there.
#[tokio::test]
async fn a_bad_command_does_not_affect_others() {
    let server = Server::playground(None);
    let mut stream = Stream::open(&server).await;
    let ranges = vec![proto::kvrpcpb::KeyRange::default(); 30];
    let huge = RawBatchScanRequest { ranges, each_limit: 100, ..Default::default() };
    let value = vec![1; 3 << 20];
    let large = RawPutRequest { key: "large".into(), value: value.into(), ..Default::default() };
    stream.send([(1, Cmd::RawPut(large))]);
    stream.until(1).await;
    let colour = RawGetRequest { cf: "colour".into(), ..Default::default() };
    let commands = [
        None,
        Some(Cmd::RawCoprocessor(RawCoprocessorRequest::default())),
        Some(Cmd::RawGet(colour)),
        Some(Cmd::RawBatchScan(huge)),
        Some(put("good")),
    ];
    stream.send_frame(BatchCommandsRequest {
        requests: commands.map(|cmd| Request { cmd }).into(),
        request_ids: (2..7).collect(),
    });
    stream.until(6).await;
    assert_eq!(stream.answer(2), None);
    assert!(stream.refusal(3).contains("RawCoprocessor is not served"));
    assert!(stream.refusal(5).contains("fewer keys"));
    assert!(server.process().said().contains("fewer keys"), "the log explains the refused scan");
    assert!(matches!(stream.answer(4), Some(Answer::RawGet(a)) if a.error.contains("colour")));
    // If there are more numbers than commands or the other way round, the complete pairs are
    // answered.
    let requests = vec![Request { cmd: Some(get("good")) }];
    stream.send_frame(BatchCommandsRequest { requests, request_ids: vec![7, 8, 9] });
    stream.send([(10, get("good"))]);
    stream.until(8).await;
    for number in [7, 10] {
        assert!(matches!(stream.answer(number), Some(Answer::RawGet(a)) if a.value == "v"));
    }
}

/// A client with gRPC's default limit of 4 MiB keeps its stream, however many large answers are
/// ready at the same time.
#[tokio::test]
async fn large_answers_do_not_share_a_frame() {
    let server = Server::playground(None);
    let mut stream = Stream::open(&server).await;
    let value = vec![7; 1 << 20];
    let large = RawPutRequest { key: "large".into(), value: value.into(), ..Default::default() };
    stream.send([(0, Cmd::RawPut(large))]);
    stream.until(1).await;
    stream.send((1..33).map(|n| (n, get("large"))));
    stream.until(33).await;
    for n in 1..33 {
        let got = stream.answer(n);
        assert!(matches!(got, Some(Answer::RawGet(a)) if a.value.len() == 1 << 20), "{n}");
    }
}

/// The servers of projects 1 to 3 have only the raw calls. They serve these in a BatchCommands
/// stream, too.
#[tokio::test]
async fn a_raw_store_runs_raw_commands() {
    let server = Server::in_memory();
    let mut stream = Stream::open(&server).await;
    stream.send([(1, put("k"))]);
    stream.until(1).await;
    stream.send([(2, get("k")), (3, Cmd::Get(GetRequest::default())), (4, empty(4, 0))]);
    stream.until(4).await;
    assert!(matches!(stream.answer(1), Some(Answer::RawPut(a)) if a.error.is_empty()));
    assert!(matches!(stream.answer(2), Some(Answer::RawGet(a)) if a.value == "v"));
    assert!(stream.refusal(3).contains("Get is not served"), "there are no transactions");
    assert!(matches!(stream.answer(4), Some(Answer::Empty(a)) if a.test_id == 4));
    // The stream is still open, but does not delay the server's shutdown.
    let began = Instant::now();
    // The client must keep running, because the server tells it to close the connection.
    let ended = tokio::task::spawn_blocking(|| server.terminate()).await.unwrap();
    assert!(ended.success());
    assert!(began.elapsed() < GRACE, "the server waited for {:?}", began.elapsed());
}

/// When the client closes its side, the server first answers all requests and then ends the stream.
#[tokio::test]
async fn the_stream_ends_after_the_last_answer() {
    let server = Server::playground(None);
    let mut stream = Stream::open(&server).await;
    stream.send((0..50).map(|n| (n, empty(n, 300))));
    stream.send((50..100).map(|n| (n, put(&format!("{n}")))));
    stream.commands = None;
    while stream.next().await.is_some() {}
    let numbers: BTreeMap<u64, _> = stream.arrived.into_iter().collect();
    assert_eq!(numbers.len(), 100);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_command_overtakes_thousands_of_waiting_ones() {
    const WAITING: u64 = 4095;
    let server = Server::playground(None);
    let mut stream = Stream::open(&server).await;
    stream.send((0..WAITING).map(|n| (n, empty(n, u64::MAX))));
    stream.send([(WAITING, get("none"))]);
    stream.until(1).await;
    assert_eq!(stream.arrived[0].0, WAITING);
}

/// A stream has a limited number of commands in progress; the others wait in the connection. A
/// server that shuts down does not wait for a client that keeps its stream open.
#[tokio::test(flavor = "multi_thread")]
async fn a_stream_has_bounds() {
    // The budget of a connection has room for this many calls.
    const IN_FLIGHT: u64 = 4096;
    let server = Server::playground(None);
    let mut stream = Stream::open(&server).await;
    let (slow, last) = (2 * IN_FLIGHT, 2 * IN_FLIGHT);
    stream.send((0..slow).map(|n| (n, empty(n, 700))));
    stream.send([(last, get("none"))]);
    stream.until(usize::try_from(slow).expect("small") + 1).await;
    // Half of the slow commands used up the limit, and the others were sent before this one.
    let place = stream.position(last) as u64;
    assert!(place > IN_FLIGHT, "answered as number {place}");
    let ended = timeout(TIMEOUT, tokio::task::spawn_blocking(|| server.terminate())).await;
    assert!(ended.expect("it ends in time").unwrap().success());
    assert_eq!(stream.next().await, None);
}

/// A command over a limit is refused alone, in the form that the Go client reports at once. So is a
/// pipelined transaction.
#[tokio::test(flavor = "multi_thread")]
async fn a_refusal_has_its_reason() {
    let server = Server::playground(None);
    let mut stream = Stream::open(&server).await;
    let large = |mib: usize| {
        Cmd::RawPut(RawPutRequest { value: vec![0; mib << 20].into(), ..Default::default() })
    };
    let keys = vec![tonic::codegen::Bytes::new(); 262_145];
    stream.send([
        (1, large(65)),
        (2, large(33)),
        (3, large(33)),
        (4, Cmd::RawBatchDelete(RawBatchDeleteRequest { keys, ..Default::default() })),
        (5, Cmd::Flush(FlushRequest::default())),
        (6, Cmd::BufferBatchGet(BufferBatchGetRequest::default())),
        (7, put("good")),
    ]);
    stream.until(7).await;
    assert!(stream.refusal(1).contains("too large"));
    assert!(server.process().said().contains("too large"));
    assert!(matches!(stream.answer(2), Some(Answer::RawPut(a)) if a.error.contains("the value")));
    let Some(Answer::RawPut(crowded_out)) = stream.answer(3) else { panic!("it has no answer") };
    assert!(crowded_out.region_error.as_ref().unwrap().server_is_busy.is_some());
    assert!(stream.refusal(4).contains("too many items"));
    let names = |error: &KeyError| error.abort.contains("pipelined");
    assert!(matches!(stream.answer(5), Some(Answer::Flush(a)) if names(&a.errors[0])));
    let buffered = stream.answer(6);
    assert!(matches!(buffered, Some(Answer::BufferBatchGet(a)) if a.error.iter().any(names)));
    assert!(matches!(stream.answer(7), Some(Answer::RawPut(a)) if a.error.is_empty()));
}

/// A frame that cannot be answered ends the stream with a status, and the log has the reason.
#[tokio::test]
async fn a_frame_with_too_many_commands_ends_the_stream() {
    let server = Server::in_memory();
    let mut stream = Stream::open(&server).await;
    stream.send_frame(BatchCommandsRequest { requests: vec![], request_ids: vec![0; 16_385] });
    let ended = timeout(TIMEOUT, stream.answers.message()).await.expect("an answer in time");
    assert_eq!(ended.unwrap_err().code(), tonic::Code::ResourceExhausted);
    assert!(server.process().said().contains("16384 commands"));
}
