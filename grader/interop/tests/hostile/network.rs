//! Sends bad input to a server over the network. Each time the server must report a clear error,
//! not panic, and go on serving.

use std::io::{Read as _, Write as _};
use std::net::{Shutdown, TcpStream};
use std::time::Duration;

use interop::ours;
use interop::pd::endpoint;
use interop::server::Server;
use proto::kvrpcpb::{
    KvPair, RawBatchGetRequest, RawBatchPutRequest, RawBatchScanRequest, RawCasRequest,
    RawDeleteRangeRequest, RawDeleteRequest, RawGetKeyTtlRequest, RawGetRequest, RawPutRequest,
    RawScanRequest,
};
use proto::tikvpb::tikv_client::TikvClient;
use tikv_client::RawClient;
use tonic::codegen::Bytes;
use tonic::transport::Channel;

use super::grpc::{call, message};
use super::{Noise, lives_on};

async fn store(server: &Server) -> TikvClient<Channel> {
    TikvClient::new(endpoint(&server.addr).connect().await.unwrap())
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
    let status = store.raw_scan(request).await.unwrap_err();
    assert_eq!(status.code(), tonic::Code::InvalidArgument);
    check(status.message());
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
