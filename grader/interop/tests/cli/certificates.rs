//! A certificate near its end shows in the log, in `health`, in the metrics and on the dashboard. A
//! refused one shows in the log.

use std::process::Command;
use std::time::{Duration, SystemTime};

use grader::grading::view::chromium;
use interop::browser::Browser;
use interop::cluster::metrics;
use interop::process::Process;
use interop::wait::block_until;

use crate::clients::tls::Authority;

#[test]
fn only_a_certificate_near_its_end_is_reported() {
    let authority = Authority::new();
    authority.sign_with("near", |p| {
        p.not_after = (SystemTime::now() + Duration::from_hours(84)).into();
    });
    authority.sign_with("far", |p| p.not_after = rcgen::date_time_ymd(5000, 1, 1));
    let program = interop::binary::tinykv_with_tls();
    let tinykv = |words: &str, name: &str| {
        let mut command = Command::new(&program);
        let tls = format!("{words} --cacert=ca.pem --cert={name}.pem --key={name}.key");
        command.current_dir(authority.path("")).env("NO_COLOR", "1").args(tls.split(' '));
        command
    };
    let server = |words: &str, name| {
        Process::started(
            tinykv(words, name).args(["--addr=127.0.0.1:0", "--status-addr=127.0.0.1:0"]),
        )
    };
    let scheduler = server("scheduler --data=pd --max-replicas=1", "near");
    let pd = scheduler.field("addr").unwrap();
    let [near, far] =
        ["near", "far"].map(|name| server(&format!("store --data={name} --scheduler={pd}"), name));
    let mut ctl = tinykv(&format!("ctl --pd={pd}"), "far");
    ctl.arg("health");
    block_until("a healthy cluster", || ctl.output().unwrap().status.success());
    let health = String::from_utf8(ctl.output().unwrap().stdout).unwrap();
    authority.sign_with("old", |p| p.not_after = rcgen::date_time_ymd(2001, 1, 1));
    // The command tries several times.
    assert!(
        !tinykv(&format!("ctl --pd={pd}"), "old").arg("health").output().unwrap().status.success()
    );
    let said = scheduler.said();
    let refusals: Vec<_> = said.lines().filter(|line| line.contains("TLS handshake")).collect();
    assert!(matches!(refusals[..], [line] if line.contains("certificate expired")), "{said}");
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
