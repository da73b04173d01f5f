//! Sends bad input to a server, from the network and from the disk. Each time the server must
//! report a clear error, not panic, and go on serving.
//!
//! Dropping a [`Server`] checks that it did not panic. `lives_on` checks that the server still
//! answers the official client.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::{Shutdown, TcpStream};
use std::path::Path;
use std::time::Duration;

use interop::ours;
use interop::server::Server;
use proto::kvrpcpb::{
    KvPair, RawBatchGetRequest, RawBatchPutRequest, RawBatchScanRequest, RawCasRequest,
    RawDeleteRangeRequest, RawDeleteRequest, RawGetKeyTtlRequest, RawGetRequest, RawPutRequest,
    RawScanRequest,
};
use proto::tikvpb::tikv_client::TikvClient;
use standalone::Error;
use standalone::engine::{
    CF_DEFAULT, CF_WRITE, Direction, Durability, Engine, Options, WriteBatch,
};
use standalone::keys;
use tempfile::TempDir;
use tikv_client::RawClient;
use tonic::codegen::{Bytes, http};
use tonic::transport::{Channel, Endpoint};

/// A pseudorandom generator with a fixed sequence per seed.
pub struct Noise(pub u64);

impl Noise {
    /// Returns a number below `below`.
    pub fn draw(&mut self, below: usize) -> usize {
        // Knuth's linear congruential generator. Only its high bits are random enough.
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        usize::try_from(self.0 >> 33).expect("31 bits") % below
    }

    /// Returns `len` random bytes.
    pub fn bytes(&mut self, len: usize) -> Vec<u8> {
        (0..len).map(|_| self.draw(256).to_le_bytes()[0]).collect()
    }
}

async fn lives_on(server: &Server) {
    let client = RawClient::new(vec![server.pd_addr.clone()]).await.expect("PD answers");
    client.put("alive".to_owned(), "yes").await.expect("the store writes");
    assert_eq!(client.get("alive".to_owned()).await.unwrap(), Some(b"yes".to_vec()));
}

async fn store(server: &Server) -> TikvClient<Channel> {
    let addr = format!("http://{}", server.addr);
    TikvClient::new(Endpoint::from_shared(addr).unwrap().connect().await.unwrap())
}

// Well-formed requests with invalid values.

#[tokio::test]
async fn an_unknown_column_family_is_named_in_the_answer() {
    let server = Server::in_memory();
    let mut store = store(&server).await;
    let cf = || "colour".to_owned();
    let check = |said: &str| {
        assert!(said.contains("\"colour\"") && said.contains("\"write\""), "{said}");
    };
    macro_rules! texts {
        ($($method:ident($request:ident);)+) => {
            $(let request = $request { cf: cf(), ..Default::default() };
            check(&store.$method(request).await.unwrap().into_inner().error);)+
        };
    }
    texts! {
        raw_get(RawGetRequest);
        raw_put(RawPutRequest);
        raw_delete(RawDeleteRequest);
        raw_get_key_ttl(RawGetKeyTtlRequest);
        raw_compare_and_swap(RawCasRequest);
        raw_delete_range(RawDeleteRangeRequest);
        raw_batch_put(RawBatchPutRequest);
    }
    let in_first_pair = |pairs: Vec<KvPair>| check(&pairs[0].error.as_ref().unwrap().abort);
    let request = RawScanRequest { cf: cf(), ..Default::default() };
    in_first_pair(store.raw_scan(request).await.unwrap().into_inner().kvs);
    let request = RawBatchScanRequest { cf: cf(), ..Default::default() };
    in_first_pair(store.raw_batch_scan(request).await.unwrap().into_inner().kvs);
    let request = RawBatchGetRequest { cf: cf(), ..Default::default() };
    in_first_pair(store.raw_batch_get(request).await.unwrap().into_inner().pairs);
    lives_on(&server).await;
}

/// The official client reports at once which limit was exceeded. It must not mistake the error for
/// a broken connection and try again.
#[tokio::test]
async fn over_large_keys_and_values_are_refused_with_the_limit() {
    let server = Server::in_memory();
    let client = RawClient::new(vec![server.pd_addr.clone()]).await.unwrap();
    let said = client.put(vec![b'k'; 8193], "v").await.unwrap_err().to_string();
    assert!(said.contains("8193") && said.contains("8192"), "{said}");
    let said = client.get(vec![b'k'; 8193]).await.unwrap_err().to_string();
    assert!(said.contains("8193") && said.contains("8192"), "{said}");
    let said = client.put("k".to_owned(), vec![0; 8_323_073]).await.unwrap_err().to_string();
    assert!(said.contains("8323073") && said.contains("8323072"), "{said}");
    assert_eq!(client.get("k".to_owned()).await.unwrap(), None);
    client.put(vec![b'k'; 8192], vec![0; 3 << 20]).await.unwrap();
    assert!(client.get(vec![b'k'; 8192]).await.unwrap().is_some_and(|v| v.len() == 3 << 20));
    let said = client.put(vec![0xff; 9], "v").await;
    assert!(said.is_ok(), "the key is below the tail region");
    let said = client.put(vec![0xff; 10], "v").await.unwrap_err().to_string();
    assert!(said.contains("reserved"), "{said}");
}

/// A request over the size limit fails with a gRPC status: its type of response may have no field
/// for an error.
#[tokio::test]
async fn an_over_large_request_gets_a_status() {
    let server = Server::in_memory();
    let mut store = store(&server).await;
    let request =
        RawPutRequest { key: "k".into(), value: vec![0; 65 << 20].into(), ..Default::default() };
    let status = store.raw_put(request).await.unwrap_err();
    assert!(status.message().contains("too large"), "{status:?}");
    lives_on(&server).await;
}

/// A response over the size limit is refused as a whole. The status says what to do.
#[tokio::test]
async fn an_over_large_answer_gets_a_status() {
    let server = Server::in_memory();
    let mut store = store(&server).await;
    for n in 0..23_u8 {
        let request = RawPutRequest {
            key: vec![n].into(),
            value: vec![n; 3 << 20].into(),
            ..Default::default()
        };
        store.raw_put(request).await.unwrap();
    }
    let request = RawScanRequest { limit: 100, ..Default::default() };
    let status = store.raw_scan(request).await.unwrap_err();
    assert_eq!(status.code(), tonic::Code::ResourceExhausted);
    assert!(status.message().contains("fewer keys"), "{status:?}");
    lives_on(&server).await;
}

// Bytes that are not valid requests.

/// Sends `bytes`, closes the sending side, and reads until the server closes the connection.
fn throw(addr: &str, bytes: &[u8]) {
    let mut socket = TcpStream::connect(addr).unwrap();
    socket.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
    // The server may close the connection before it has read everything.
    let _ = socket.write_all(bytes);
    let _ = socket.shutdown(Shutdown::Write);
    let mut answer = Vec::new();
    if let Err(error) = socket.read_to_end(&mut answer) {
        let kind = error.kind();
        assert_eq!(
            kind,
            std::io::ErrorKind::ConnectionReset,
            "the server neither answered nor closed the connection"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn garbage_on_both_ports() {
    const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
    let server = Server::in_memory();
    let mut noise = Noise(1);
    let mut garbage: Vec<Vec<u8>> = [
        &b""[..],
        b"GET / HTTP/1.1\r\nHost: somewhere\r\n\r\n",
        b"POST /tikvpb.Tikv/RawGet HTTP/1.1\r\nContent-Length: 99999999999\r\n\r\nxx",
        b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03 a client that believes in TLS",
        PREFACE,
        &PREFACE[..10],
    ]
    .map(<[u8]>::to_vec)
    .to_vec();
    // An HTTP/2 frame: a length of three bytes, a type, flags, a stream id, and the payload.
    let frame = |length: u32, kind: u8, flags: u8, stream: u32, payload: &[u8]| {
        [&length.to_be_bytes()[1..], &[kind, flags], &stream.to_be_bytes(), payload].concat()
    };
    let settings = frame(0, 4, 0, 0, b"");
    for frames in [
        frame(0x00ff_ffff, 0, 0, 1, b"a frame that declares sixteen mebibytes"),
        frame(0x00ff_ffff, 1, 4, 1, b""),
        frame(5, 1, 4, 1, b"\xff\xff\xff\xff\xff"),
        frame(100, 1, 4, 1, b"half a fra"),
        frame(4, 8, 0, 0, &u32::MAX.to_be_bytes()),
        frame(4, 8, 0, 0, &[0; 4]),
        frame(3, 4, 0, 0, b"abc"),
        frame(6, 4, 0, 0, &[0, 4, 0xff, 0xff, 0xff, 0xff]),
        frame(4, 3, 0, 77, &[0; 4]),
        frame(8, 6, 0, 0, b"a ping").repeat(1000),
        frame(1, 9, 0, 1, b"x"),
        frame(0, 99, 255, u32::MAX, b""),
    ] {
        garbage.push([PREFACE, &settings, &frames].concat());
    }
    for round in 0..200 {
        let len = noise.draw(4096);
        let mut bytes = noise.bytes(len);
        if round % 2 == 0 {
            bytes = [PREFACE, &settings, &bytes].concat();
        }
        garbage.push(bytes);
    }
    for bytes in &garbage {
        throw(&server.addr, bytes);
        throw(&server.pd_addr, bytes);
    }
    lives_on(&server).await;
}

/// Encodes a gRPC message: a flag, the declared length, and the bytes.
pub fn message(flag: u8, declared: u32, bytes: &[u8]) -> Bytes {
    [&[flag], &declared.to_be_bytes()[..], bytes].concat().into()
}

/// Sends a body to a method, reads the whole response, and returns its gRPC status, if there is
/// one.
pub async fn call(
    sender: &h2::client::SendRequest<Bytes>,
    path: &str,
    metadata: &[(&str, u64)],
    body: Bytes,
) -> Result<Option<String>, h2::Error> {
    let mut request = http::Request::post(format!("http://server{path}"))
        .header("content-type", "application/grpc")
        .header("te", "trailers");
    for (name, number) in metadata {
        request = request.header(*name, *number);
    }
    let request = request.body(()).expect("this is a request");
    let (response, mut sending) = sender.clone().ready().await?.send_request(request, false)?;
    // The server may have answered already, without reading the body.
    let _ = sending.send_data(body, true);
    let (parts, mut answer) = response.await?.into_parts();
    while let Some(bytes) = answer.data().await {
        answer.flow_control().release_capacity(bytes?.len())?;
    }
    let trailers = answer.trailers().await?.unwrap_or_default();
    let status = parts.headers.get("grpc-status").or(trailers.get("grpc-status"));
    Ok(status.map(|status| status.to_str().expect("it is a number").to_owned()))
}

/// Calls every method that we have, and some that we do not have, with bodies that are not valid
/// messages. Each call must end with a status, and the connection must stay open.
#[tokio::test(flavor = "multi_thread")]
async fn garbage_in_every_method() {
    let server = Server::in_memory();
    let mut noise = Noise(2);
    for (addr, package) in [(&server.addr, "tikvpb."), (&server.pd_addr, "pdpb.")] {
        let socket = tokio::net::TcpStream::connect(addr).await.unwrap();
        let (sender, connection) = h2::client::handshake(socket).await.unwrap();
        let connection = tokio::spawn(connection);
        let services = ours();
        let mut paths: Vec<String> = services
            .services()
            .filter(|service| service.full_name().starts_with(package))
            .flat_map(|service| service.methods().collect::<Vec<_>>())
            .map(|method| format!("/{}/{}", method.parent_service().full_name(), method.name()))
            .collect();
        assert!(paths.len() > 20, "{paths:?}");
        paths.extend(["/", "/tikvpb.Tikv", "/tikvpb.Tikv/", "/a/b/c"].map(str::to_owned));
        for path in &paths {
            let mut bodies = vec![
                message(0, 0, b""),
                message(0, u32::MAX, b"four gibibytes were declared"),
                message(0, 100, b"a hundred were declared"),
                message(1, 4, b"abcd"),
                message(7, 4, b"abcd"),
                message(0, 3, &[0x0a, 0xff, 0xff]),
                Bytes::new(),
                Bytes::from_static(b"\0\0"),
            ];
            for _ in 0..20 {
                let len = noise.draw(200);
                let bytes = noise.bytes(len);
                bodies.push(message(0, u32::try_from(len).expect("it is small"), &bytes));
            }
            for body in bodies {
                let status = call(&sender, path, &[], body.clone()).await;
                let status = status.unwrap_or_else(|e| panic!("{path} {body:?}: {e}"));
                assert!(status.is_some(), "{path} {body:?}: no status");
            }
        }
        drop(sender);
        connection.await.unwrap().unwrap();
    }
    lives_on(&server).await;
}

// Starting with arguments or files that the server cannot use.

/// Checks that the server refuses to start with these arguments: with exit code 1 and one line of
/// error that contains all of `parts`.
fn refuses(args: &[&str], parts: &[&str]) {
    let Err((status, said)) = Server::start(args) else { panic!("{args:?}: the server started") };
    assert_eq!(status.code(), Some(1), "{args:?}: {said}");
    assert!(
        said.starts_with("error: ") && said.trim_end().lines().count() == 1,
        "{args:?}: {said}"
    );
    for part in parts {
        assert!(said.contains(part), "{args:?}: {part:?} is missing in: {said}");
    }
    assert!(!said.contains("panicked"), "{args:?}: {said}");
}

#[test]
fn an_unusable_data_directory_is_refused() {
    let dir = TempDir::new().unwrap();
    let file = dir.path().join("file");
    fs::write(&file, "not a directory").unwrap();
    let text = |path: &Path| path.to_str().unwrap().to_owned();
    refuses(&["--data", &text(&file)], &[&text(&file), "not a directory", "give --data"]);
    let below = text(&file.join("below"));
    refuses(&["--data", &below], &[&below, "cannot be used", "another directory"]);
    // Not even root can write there.
    #[cfg(target_os = "linux")]
    refuses(&["--data", "/proc/tinykv"], &["/proc/tinykv", "cannot be used", "make it writable"]);
    let taken = dir.path().join("taken");
    fs::create_dir_all(taken.join("kv.redb")).unwrap();
    refuses(&["--data", &text(&taken)], &["kv.redb", "cannot be used"]);
    assert_eq!(fs::read_to_string(&file).unwrap(), "not a directory", "the file was changed");
}

/// A power failure during the first start leaves an incomplete `kv.new`. It never held acknowledged
/// data, so the next start creates a new database.
#[tokio::test]
async fn leftovers_of_an_interrupted_first_start() {
    let data = TempDir::new().unwrap();
    fs::write(data.path().join("kv.new"), "half a header").unwrap();
    let server = Server::on(&data);
    lives_on(&server).await;
    assert!(!data.path().join("kv.new").exists(), "kv.new was not removed");
}

#[tokio::test]
async fn a_second_server_on_one_directory() {
    let data = TempDir::new().unwrap();
    let server = Server::on(&data);
    let path = data.path().to_str().unwrap();
    refuses(&["--data", path], &[path, "in use by another process", "another directory"]);
    lives_on(&server).await;
}

#[tokio::test]
async fn unavailable_addresses_are_reported() {
    let server = Server::in_memory();
    for (flag, addr) in [("--addr", &server.addr), ("--pd-addr", &server.pd_addr)] {
        refuses(&[flag, addr], &["cannot listen on", addr, flag, "port 0"]);
    }
    for addr in ["0.0.0.0:0", "127.0.0.1", "127.0.0.1:99999", ""] {
        refuses(&["--addr", addr], &["cannot listen on", addr, "--addr"]);
    }
    lives_on(&server).await;
}

// Damaged database files.

const FILE: &str = "kv.redb";
const ROUNDS: usize = 10;

/// Returns the bytes of a database with ten commits, each with a hundred keys in two column
/// families. If `closed`, the engine was shut down cleanly; otherwise the bytes are as after a
/// kill -9.
fn database(closed: bool) -> Vec<u8> {
    let dir = TempDir::new().unwrap();
    let engine = Engine::open(dir.path(), FILE, &Options::default()).unwrap();
    for round in 0..ROUNDS {
        let mut batch = WriteBatch::new();
        for n in in_round(round) {
            batch.put(CF_DEFAULT, key(n), value(n));
            batch.put(CF_WRITE, key(n), value(n));
        }
        engine.write(&batch, Durability::Immediate).unwrap();
    }
    let read = || fs::read(dir.path().join(FILE)).unwrap();
    if closed {
        drop(engine);
        read()
    } else {
        read()
    }
}

/// Returns the numbers of the keys in one commit. They are spread over the whole tree.
fn in_round(round: usize) -> impl Iterator<Item = usize> {
    (round..1000).step_by(ROUNDS)
}

fn key(n: usize) -> Vec<u8> {
    keys::raw_key(format!("key{n:04}").as_bytes())
}

fn value(n: usize) -> Vec<u8> {
    format!("the value of {n}").into_bytes().repeat(3)
}

/// Opens a database file with these bytes and returns how many of the ten commits it contains.
/// Checks that each of them is complete.
fn commits(bytes: &[u8]) -> Result<usize, Error> {
    let dir = TempDir::new().unwrap();
    fs::write(dir.path().join(FILE), bytes).unwrap();
    let engine = Engine::open(dir.path(), FILE, &Options::default())?;
    let snapshot = engine.snapshot()?;
    let everything = || keys::raw_range(b"", b"");
    let found = snapshot.measure(CF_DEFAULT, everything(), u64::MAX)?.keys;
    let rounds = usize::try_from(found).expect("it is small") / 100;
    for cf in [CF_DEFAULT, CF_WRITE] {
        let mut expected: Vec<usize> = (0..rounds).flat_map(in_round).collect();
        expected.sort_unstable();
        let mut cursor = snapshot.cursor(cf, everything(), Direction::Forward)?;
        for n in expected {
            assert!(cursor.advance()?, "{cf}: key {n} is missing");
            assert_eq!((cursor.key(), cursor.value()), (&key(n)[..], &value(n)[..]), "{cf}");
        }
        assert!(!cursor.advance()?, "{cf}: there are more keys than expected");
    }
    Ok(rounds)
}

/// Applies every kind of damage to the file, at many offsets.
fn damage(healthy: &[u8], mut check: impl FnMut(&str, &[u8])) {
    let len = healthy.len();
    let with = |range: std::ops::Range<usize>, change: fn(u8) -> u8| {
        let mut bytes = healthy.to_vec();
        bytes[range].iter_mut().for_each(|byte| *byte = change(*byte));
        bytes
    };
    // The header is in the first page.
    for at in (0..4096).step_by(31).chain((4096..len).step_by(1511)) {
        check(&format!("byte {at} flipped"), &with(at..at + 1, |byte| byte ^ 0x41));
    }
    for at in (1..len).step_by(50_021) {
        check(&format!("zero from {at}"), &with(at..len, |_| 0));
        check(&format!("zero up to {at}"), &with(0..at, |_| 0));
        check(&format!("a page of ff at {at}"), &with(at..len.min(at + 4096), |_| 0xff));
        check(&format!("cut at {at}"), &healthy[..at]);
    }
    check("empty", b"");
}

/// A damaged database that was shut down cleanly opens with all its data, or is refused as
/// corrupt.
#[test]
fn a_damaged_file_is_read_correctly_or_refused() {
    let healthy = database(true);
    assert_eq!(commits(&healthy).unwrap(), ROUNDS);
    let (mut right, mut refused) = (0, 0);
    damage(&healthy, |what, bytes| match commits(bytes) {
        Ok(commits) => {
            assert_eq!(commits, ROUNDS, "{what}");
            right += 1;
        }
        Err(Error::Corrupt { .. }) => refused += 1,
        Err(error) => panic!("{what}: {error}"),
    });
    assert!(
        right > 0 && refused > 0,
        "some damage must be harmless and some not: {right} opened, {refused} refused"
    );
}

/// After a kill -9, damage in the last commit looks like an incomplete commit. Then the database
/// opens at the commit before it, with all of that commit's data.
#[test]
fn a_damaged_file_after_a_crash_recovers_a_commit_or_is_refused() {
    let healthy = database(false);
    assert_eq!(commits(&healthy).unwrap(), ROUNDS);
    damage(&healthy, |what, bytes| match commits(bytes) {
        Ok(commits) => assert!(commits >= ROUNDS - 1, "{what}: {commits}"),
        Err(Error::Corrupt { .. }) => {}
        Err(error) => panic!("{what}: {error}"),
    });
}

/// The error for a corrupt database names the file and says what to do.
#[test]
fn a_corrupt_database_file() {
    let healthy = database(true);
    let mut no_magic = healthy.clone();
    no_magic[0] ^= 0xff;
    let mut other_values = healthy.clone();
    let is_value = |at: &usize| healthy[*at..].starts_with(b"the value");
    (0..healthy.len()).filter(is_value).for_each(|at| other_values[at] = b'T');
    for bytes in [
        no_magic,
        other_values,
        healthy[..healthy.len() / 2].to_vec(),
        vec![0; healthy.len()],
        b"this is a letter".to_vec(),
        Vec::new(),
    ] {
        let data = TempDir::new().unwrap();
        let file = data.path().join(FILE);
        fs::write(&file, bytes).unwrap();
        let parts = [file.to_str().unwrap(), "is corrupt", "restore it from a copy"];
        refuses(&["--data", data.path().to_str().unwrap()], &parts);
    }
}
