//! Checks a program's own certificate as the other side of a connection will. There, a refusal
//! would show only as a broken connection.

use std::time::Duration;

use rustls_pki_types::pem::PemObject as _;
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use webpki::{ALL_VERIFICATION_ALGS, EndEntityCert, Error, KeyUsage, anchor_from_trusted_cert};

/// Checks the PEM file `cert` against the authorities in `ca`. With a `host`, it must also be valid
/// for a server with this name.
///
/// # Errors
/// The flaw and the next step, as the rest of a sentence about the certificate.
pub(super) fn verify(ca: &[u8], cert: &[u8], host: Option<&str>) -> Result<(), String> {
    let [authorities, chain] =
        [ca, cert].map(|pem| CertificateDer::pem_slice_iter(pem).flatten().collect::<Vec<_>>());
    let anchors: Vec<_> = authorities.iter().flat_map(anchor_from_trusted_cert).collect();
    let (own, between) = chain.split_first().ok_or("is missing: check the file")?;
    let own = EndEntityCert::try_from(own).map_err(|e| format!("cannot be used ({e})"))?;
    let verify = |usage, name: &str| {
        let (algorithms, now) = (ALL_VERIFICATION_ALGS, UnixTime::now());
        let path = own.verify_for_usage(algorithms, &anchors, between, now, usage, None, None);
        path.map(drop).map_err(|error| match error {
            Error::CertExpired { .. } => "has expired: renew it, or correct the clock".into(),
            Error::CertNotValidYet { .. } => "is not valid yet: check the clock".into(),
            Error::UnknownIssuer | Error::InvalidSignatureForPublicKey => {
                "is not signed by the authority in `cacert`: check both files".into()
            }
            Error::RequiredEkuNotFoundContext(_) => {
                format!("does not allow {name}: add that to its extended key usage")
            }
            other => format!("cannot be used ({other})"),
        })
    };
    verify(KeyUsage::client_auth(), "clientAuth")?;
    let Some(host) = host else { return Ok(()) };
    verify(KeyUsage::server_auth(), "serverAuth")?;
    let name = ServerName::try_from(host.trim_matches(['[', ']']));
    if name.is_ok_and(|name| own.verify_is_valid_for_subject_name(&name).is_ok()) {
        return Ok(());
    }
    Err(format!(
        "is not valid for {host}: add that to its subject alternative names, or give \
         --advertise-addr one of them"
    ))
}

/// Returns the earliest end of the certificates in `cert` and of their authority in `ca`.
pub(super) fn end(ca: &[u8], cert: &[u8]) -> Option<u64> {
    let files =
        [ca, cert].map(|pem| CertificateDer::pem_slice_iter(pem).flatten().collect::<Vec<_>>());
    let [authorities, chain] =
        files.each_ref().map(|all| all.iter().flat_map(EndEntityCert::try_from));
    // The library reveals a certificate's end only in its refusal of a later time.
    let (never, usage) = (UnixTime::since_unix_epoch(Duration::MAX), KeyUsage::client_auth());
    let end = |of: EndEntityCert| match of.verify_for_usage(&[], &[], &[], never, usage, None, None)
    {
        Err(Error::CertExpired { not_after, .. }) => Some(not_after.as_secs()),
        _ => None,
    };
    let chain: Vec<_> = chain.collect();
    let issuer = chain.last()?.issuer();
    let authority = authorities.filter(|ca| ca.subject() == issuer).filter_map(end).max();
    chain.into_iter().filter_map(end).chain(authority).min()
}
