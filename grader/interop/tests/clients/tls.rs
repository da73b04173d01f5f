//! Tests encrypted connections: the official client and our stores work with them, and both sides
//! refuse a peer without a certificate from the same authority.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use axum::Router;
use multiraft::raftstore::server::{Pd, Settings, StoreServer};
use multiraft::scheduler::server::{Flags, Scheduler, Settings as SchedulerSettings};
use proto::metapb::PeerRole;
use proto::pdpb::GetRegionRequest;
use rcgen::{BasicConstraints, CertificateParams, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair};
use standalone::server::{Security, SecurityFlags};
use tempfile::TempDir;
use tikv_client::{Config, RawClient, TransactionClient};
use tokio::time::{sleep, timeout};
use txn::server::start_store;

/// An authority that signs certificates, and the folder for its files.
pub(crate) struct Authority {
    issuer: Issuer<'static, KeyPair>,
    dir: TempDir,
}

impl Authority {
    pub(crate) fn new() -> Authority {
        let key = KeyPair::generate().expect("there is randomness");
        let mut params = CertificateParams::new(Vec::new()).expect("it has no names");
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let certificate = params.self_signed(&key).expect("the key can sign");
        let dir = TempDir::new().expect("there is room");
        fs::write(dir.path().join("ca.pem"), certificate.pem()).expect("there is room");
        Authority { issuer: Issuer::new(params, key), dir }
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Signs a certificate for 127.0.0.1, and returns the paths of the files.
    fn sign(&self, name: &str) -> SecurityFlags {
        self.sign_with(name, |_| ())
    }

    /// Works like `sign`, with changes to the certificate.
    pub(crate) fn sign_with(
        &self,
        name: &str,
        change: fn(&mut CertificateParams),
    ) -> SecurityFlags {
        let key = KeyPair::generate().expect("there is randomness");
        let mut params =
            CertificateParams::new(vec!["127.0.0.1".into()]).expect("it is an address");
        change(&mut params);
        let certificate = params.signed_by(&key, &self.issuer).expect("the authority can sign");
        let (cert, private) =
            (self.path(&format!("{name}.pem")), self.path(&format!("{name}.key")));
        fs::write(&cert, certificate.pem()).expect("there is room");
        fs::write(&private, key.serialize_pem()).expect("there is room");
        SecurityFlags { cacert: Some(self.path("ca.pem")), cert: Some(cert), key: Some(private) }
    }

    fn security(&self, name: &str) -> Security {
        self.sign(name).read().expect("the files were just written")
    }

    /// Returns the configuration of an official client with its own certificate. The client reads the
    /// files again for each connection.
    fn client(&self) -> Config {
        let SecurityFlags { cacert, cert, key } = self.sign("client");
        let [ca, cert, key] = [cacert, cert, key].map(|path| path.expect("it was just written"));
        Config::default().with_security(ca, cert, key)
    }
}

/// Waits until the first region has three complete members.
async fn replicated(pd: &Pd) {
    loop {
        let ask = GetRegionRequest { header: Some(pd.header()), ..Default::default() };
        let found = pd.call(async |client| client.get_region(ask).await).await.unwrap_or_default();
        let voters = found.region.map_or(0, |region| {
            region.peers.iter().filter(|peer| peer.role() == PeerRole::Voter).count()
        });
        if voters == 3 && found.pending_peers.is_empty() {
            return;
        }
        sleep(Duration::from_millis(50)).await;
    }
}

async fn start(dir: &Path, authority: &Authority) -> (Scheduler, Vec<StoreServer>) {
    let free = || Some("127.0.0.1:0".to_owned());
    let flags = Flags {
        addr: free(),
        status_addr: free(),
        data: Some(dir.join("scheduler")),
        security: authority.sign("scheduler"),
        ..Flags::default()
    };
    let settings = SchedulerSettings::read(flags).expect("the flags are right");
    let scheduler = Scheduler::start(&settings, |_| Router::new()).await.expect("it starts");
    let mut stores = Vec::new();
    for number in 0..3 {
        let settings = Settings {
            scheduler: scheduler.addr().to_string(),
            addr: "127.0.0.1:0".into(),
            security: authority.security(&format!("store-{number}")),
            ..Settings::new(dir.join(format!("store-{number}")))
        };
        stores.push(start_store(&settings, |_| Router::new()).await.expect("it starts"));
    }
    (scheduler, stores)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_works_with_encrypted_connections_only() {
    let (authority, stranger) = (Authority::new(), Authority::new());
    let dir = TempDir::new().expect("there is room");
    let (scheduler, stores) = start(dir.path(), &authority).await;
    let (pd, config) = (vec![scheduler.addr().to_string()], authority.client());

    let raw = RawClient::new_with_config(pd.clone(), config.clone()).await.expect("it answers");
    raw.put("raw".to_owned(), "yes").await.expect("it is written");
    assert_eq!(raw.get("raw".to_owned()).await.expect("it is read"), Some(b"yes".to_vec()));
    let client = TransactionClient::new_with_config(pd.clone(), config).await;
    let mut txn = client.expect("it answers").begin_optimistic().await.expect("it begins");
    txn.put("txn".to_owned(), "yes").await.expect("it is buffered");
    txn.commit().await.expect("it is committed");

    // The stores reach each other, too: each gets a replica, and then the first one can stop.
    let security = authority.security("observer");
    let scheduled = Pd::connect_with(&pd[0], &security).await.expect("it answers");
    timeout(Duration::from_secs(30), replicated(&scheduled)).await.expect("there are replicas");
    let mut stores = stores.into_iter();
    stores.next().expect("there are three").shutdown().await;
    raw.put("raw".to_owned(), "again").await.expect("the others have a leader");

    for (who, config) in
        [("no certificate", Config::default()), ("a foreign one", stranger.client())]
    {
        let patience = Duration::from_secs(3);
        let connecting = RawClient::new_with_config(pd.clone(), config);
        let connected = timeout(patience, connecting).await;
        assert!(!matches!(connected, Ok(Ok(_))), "a client with {who} was accepted");
    }
    for store in stores {
        store.shutdown().await;
    }
    scheduler.shutdown().await;
}

/// The kernel of a frozen machine may still accept connections.
#[tokio::test]
async fn a_handshake_without_an_answer_ends() {
    let frozen = std::net::TcpListener::bind("127.0.0.1:0").expect("a port is free");
    let address = frozen.local_addr().expect("it listens").to_string();
    let security = Authority::new().security("store");
    let endpoint = raftkv::server::endpoint(&address, &security).expect("it is valid");
    let connecting = timeout(Duration::from_secs(60), endpoint.connect());
    connecting.await.expect("the wait ends").expect_err("there is no server");
}

/// A certificate from `openssl x509 -req` without extensions, which `rcgen` cannot create.
const VERSION_1: &str = "-----BEGIN CERTIFICATE-----
MIIBIjCByAIUNxr/aN7UdkR8zKTBLHzsAIQm9UwwCgYIKoZIzj0EAwIwFDESMBAG
A1UEAwwJYXV0aG9yaXR5MCAXDTI2MTIzMDIyNTEwM1oYDzIxMjYxMjA2MjI1MTAz
WjARMQ8wDQYDVQQDDAZ0aW55a3YwWTATBgcqhkjOPQIBBggqhkjOPQMBBwNCAAQB
UwB/24msBGDn0XnpDjgH+ZgY8Aq7/T/lTdIuRp2yfifLk8rkIUzURD3GpflxGV4W
4+/iwzZ29nk6nZ3IzBMZMAoGCCqGSM49BAMCA0kAMEYCIQCkerr3RzhBXrRsAuDY
kQdeSLCWoJuiyvIgkO8RYtjkNgIhAPveS4uUqGmfKf7wttBytGGFkaJUGu7PLrZw
xDzN/3Cd
-----END CERTIFICATE-----
";

/// Checks that an error names this flag with its file, the cause and the recipe.
fn assert_explains(said: &str, flag: &str, file: &Path, cause: &str) {
    let parts = [flag, file.to_str().expect("it is text"), cause, "docs/src/clients.md"];
    assert!(parts.iter().all(|part| said.contains(part)), "{said}\nlacks one of {parts:?}");
}

#[test]
fn unusable_certificates_are_named() {
    let (authority, other) = (Authority::new(), Authority::new());
    let flags = authority.sign("one");
    let file = |name: &str, text: &str| {
        fs::write(authority.path(name), text).expect("there is room");
        authority.path(name)
    };
    let block = |label: &str| format!("-----BEGIN {label}-----\nAAAA\n-----END {label}-----\n");
    let older_format = block("RSA PRIVATE KEY").replace("AAAA", "Proc-Type: 4,ENCRYPTED\n\nAAAA");
    let cut_off = |name| {
        let whole = fs::read_to_string(authority.path(name)).expect("it was just written");
        file(&format!("cut-{name}"), &format!("{whole}{}", &whole[..200]))
    };
    let cases = [
        ("`cacert`", cut_off("ca.pem"), "is cut off or damaged"),
        ("`cert`", cut_off("one.pem"), "is cut off or damaged"),
        ("`cert`", "/nowhere.pem".into(), "it cannot be read"),
        ("`cacert`", file("text", "no certificate"), "it is not a PEM file"),
        ("`cacert`", authority.path("one.key"), "it contains no certificate"),
        ("`cert`", authority.path("one.key"), "it contains no certificate"),
        ("`cert`", file("version-1", VERSION_1), "-copy_extensions copy"),
        ("`key`", authority.path("one.pem"), "it contains no private key"),
        ("`key`", file("encrypted", &block("ENCRYPTED PRIVATE KEY")), "is encrypted"),
        ("`key`", file("encrypted-rsa", &older_format), "is encrypted"),
        ("`key`", file("unknown-kind", &block("PRIVATE KEY")), "P-256, P-384 or Ed25519"),
        ("`key`", other.sign("two").key.expect("it was just written"), "does not fit"),
    ];
    for (flag, path, cause) in cases {
        let mut flags = flags.clone();
        let replaced = match flag {
            "`cacert`" => &mut flags.cacert,
            "`cert`" => &mut flags.cert,
            _ => &mut flags.key,
        };
        *replaced = Some(path.clone());
        assert_explains(&flags.read().expect_err(cause), flag, &path, cause);
    }
    let said = SecurityFlags { key: None, ..flags }.read().expect_err("a file is missing");
    assert!(said.starts_with("`key` is missing: TLS needs all three files"), "{said}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_store_does_not_start_with_a_certificate_that_others_would_refuse() {
    use ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
    let (ours, other) = (Authority::new(), Authority::new());
    let cases = [
        (ours.sign_with("old", |p| p.not_after = rcgen::date_time_ymd(2001, 1, 1)), "has expired"),
        (
            ours.sign_with("new", |p| p.not_before = rcgen::date_time_ymd(3001, 1, 1)),
            "not valid yet",
        ),
        (
            ours.sign_with("server", |p| p.extended_key_usages = vec![ServerAuth]),
            "allow clientAuth",
        ),
        (
            ours.sign_with("client", |p| p.extended_key_usages = vec![ClientAuth]),
            "allow serverAuth",
        ),
        (ours.sign_with("host", |p| p.subject_alt_names.clear()), "not valid for 127.0.0.1"),
        (
            ours.sign_with("authority", |p| p.is_ca = IsCa::Ca(BasicConstraints::Unconstrained)),
            "belongs to an authority",
        ),
        (
            SecurityFlags { cacert: Some(ours.path("ca.pem")), ..other.sign("foreign") },
            "not signed by",
        ),
    ];
    for (flags, flaw) in cases {
        let settings = Settings {
            // The store must refuse before it calls this address.
            scheduler: "127.0.0.1:0".into(),
            addr: "127.0.0.1:0".into(),
            security: flags.read().expect("the files were just written"),
            ..Settings::new(ours.path("store"))
        };
        let start = timeout(Duration::from_secs(30), start_store(&settings, |_| Router::new()));
        let said = start.await.expect(flaw).err().expect(flaw).to_string();
        assert_explains(&said, "`cert`", &flags.cert.expect("it was just written"), flaw);
    }
}
