//! A certificate near its end shows in the log, in `health`, in the metrics and on the dashboard.

use std::time::{Duration, SystemTime};

use interop::browser::{Browser, chromium};
use interop::cluster::metrics;
use interop::process::Process;
use interop::wait::block_until;

use super::playground::running::tinykv;
use super::settings::server;
use crate::clients::tls::Authority;

#[test]
fn only_a_certificate_near_its_end_is_reported() {
    let authority = Authority::new();
    authority.sign_with("near", |p| {
        p.not_after = (SystemTime::now() + Duration::from_secs(300_000)).into();
    });
    authority.sign_with("far", |p| p.not_after = rcgen::date_time_ymd(5000, 1, 1));
    let dir = authority.path("");
    let tls = |name| {
        ["--cacert=ca.pem".into(), format!("--cert={name}.pem"), format!("--key={name}.key")]
    };
    let file = "data = 'pd'\naddr = '127.0.0.1:0'\nmax-replicas = 1";
    let mut scheduler = Process::default();
    if !scheduler.try_start(server(&dir, "scheduler", file).args(tls("near"))) {
        assert!(scheduler.said().contains("without TLS"));
        return interop::skip::skip("tinykv has no TLS: test the workspace with TINYKV_BINARIES");
    }
    let pd = scheduler.field("addr").unwrap();
    let [near, far] = ["near", "far"].map(|name| {
        let file = format!("data = '{name}'\naddr = '127.0.0.1:0'\nscheduler = '{pd}'");
        Process::started(server(&dir, "store", &file).args(tls(name)))
    });
    let mut ctl = tinykv();
    ctl.current_dir(&dir).args(["ctl", "--pd", pd]).args(tls("far")).arg("health");
    block_until("a healthy cluster", || ctl.output().unwrap().status.success());
    let health = String::from_utf8(ctl.output().unwrap().stdout).unwrap();
    // The authority ends before the far certificate.
    let of_authority = rcgen::CertificateParams::default().not_after.unix_timestamp().to_string();
    for (server, is_near) in [(&scheduler, true), (&near, true), (&far, false)] {
        let line = format!("{}: the certificate", server.field("addr").unwrap());
        assert_eq!(health.contains(&line), is_near, "{health}");
        assert_eq!(server.said().contains("expires in 3 days"), is_near);
        let all = metrics(server.field("status-addr").unwrap()).unwrap();
        let end = all["multiraft_certificate_expiry_timestamp_seconds"].to_string();
        assert_eq!(end != of_authority, is_near, "{end}");
    }
    let Some(program) = chromium() else { return interop::skip::skip("there is no Chromium") };
    let mut browser = Browser::start(&program, 1280, 900);
    browser.open(&format!("http://{}/", scheduler.field("status-addr").unwrap()));
    browser.until("/^this scheduler: .*3 days.*\\nstore 1: .*3 days.*$/.test(warnings.innerText)");
}
