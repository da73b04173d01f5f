//! Checks a program's own certificate as the other side of a connection will. There, a refusal
//! would show only as a broken connection. It also checks each file alone, because the errors of the
//! library name no file.

use std::time::Duration;

use rustls::crypto::ring::sign::any_supported_type;
use rustls_pki_types::pem::PemObject as _;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use webpki::{ALL_VERIFICATION_ALGS, EndEntityCert, Error, KeyUsage, anchor_from_trusted_cert};

/// The kinds of keys that the library can use.
const SUPPORTED_KEY_KINDS: &str = "RSA with 2048 to 4096 bits, P-256, P-384 or Ed25519";

/// Returns the certificates in a PEM file. A damaged one after the first is an error, too.
fn read_all(pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, String> {
    let all: Result<_, _> = CertificateDer::pem_slice_iter(pem).collect();
    all.map_err(|_| "a certificate in it is cut off or damaged: copy the file again".into())
}

/// Checks that a PEM file has the certificate of an authority.
///
/// # Errors
/// This and the next two functions return the flaw, as a sentence about the file.
pub(super) fn check_authority(pem: &[u8]) -> Result<(), String> {
    if read_all(pem)?.iter().any(|certificate| anchor_from_trusted_cert(certificate).is_ok()) {
        return Ok(());
    }
    Err("it contains no certificate".into())
}

/// Checks that a PEM file begins with a certificate that the library can read.
pub(super) fn check_certificate(pem: &[u8]) -> Result<(), String> {
    let chain = read_all(pem)?;
    let own = chain.first().ok_or("it contains no certificate")?;
    EndEntityCert::try_from(own).map(drop).map_err(|error| match error {
        Error::UnsupportedCertVersion => {
            "it has no extensions (X.509 version 1), and so names no address: sign it with \
             `-copy_extensions copy`"
                .into()
        }
        other => format!("its certificate cannot be read ({other})"),
    })
}

/// Checks that a PEM file has a private key with which the library can sign.
pub(super) fn check_key(pem: &[u8]) -> Result<(), String> {
    let text = String::from_utf8_lossy(pem);
    // These are the marks of PKCS #8, and of OpenSSL's older format.
    if text.contains("BEGIN ENCRYPTED PRIVATE KEY") || text.contains("Proc-Type: 4,ENCRYPTED") {
        return Err("its key is encrypted: remove the passphrase with `openssl pkey`".into());
    }
    let key = PrivateKeyDer::from_pem_slice(pem).map_err(|_| "it contains no private key")?;
    any_supported_type(&key).map(drop).map_err(|_| format!("its key is not {SUPPORTED_KEY_KINDS}"))
}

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
            Error::CaUsedAsEndEntity => {
                "belongs to an authority: sign a certificate for this program with it".into()
            }
            Error::UnsupportedSignatureAlgorithmContext(_)
            | Error::UnsupportedSignatureAlgorithmForPublicKeyContext(_) => {
                format!(
                    "has an unsupported signature: sign it with SHA-256, and with \
                     {SUPPORTED_KEY_KINDS}"
                )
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
