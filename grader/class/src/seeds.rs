//! Hidden seeds. They are the same for the whole class, and secret until the results are published.
//!
//! An instructor chooses the seeds, or lets the grader derive them from a secret: each one is a
//! SHA-256 hash of the secret and a number. After the secret is published, everyone can check that
//! the seeds were not chosen to harm a student.

use std::path::Path;

use anyhow::{Context, Result, bail};
use sha2::{Digest, Sha256};

use crate::text::decode;

/// The default number of derived seeds.
pub(crate) const DRAWN: usize = 3;

/// The first words in the file of an exam's secret.
pub(crate) const OF_EXAM: &str = "The secret of the exam ";

/// Derives seeds from a secret. They are always larger than the public seeds.
pub fn draw(secret: &[u8], count: usize) -> Vec<u64> {
    (0..count as u64)
        .map(|n| {
            let hash = Sha256::new().chain_update(secret).chain_update(n.to_le_bytes()).finalize();
            let mut seed = [0; 8];
            seed.copy_from_slice(&hash[..8]);
            // The seeds are short enough to type, and far above any public seed.
            1_000_000 + u64::from_le_bytes(seed) % 1_000_000_000_000
        })
        .collect()
}

/// Reads the secret from a file.
///
/// # Errors
/// The file cannot be read, or the secret is shorter than 8 bytes, or is that of an exam.
pub fn secret(path: &Path) -> Result<Vec<u8>> {
    let bytes = std::fs::read(path)
        .with_context(|| format!("the secret {} cannot be read", path.display()))?;
    let secret = bytes.trim_ascii().to_vec();
    if secret.len() < 8 {
        bail!(
            "the secret in {} is shorter than 8 bytes, so it could be guessed; use a longer one",
            path.display()
        );
    }
    if decode(&secret).0.starts_with(OF_EXAM) {
        bail!("{} belongs to an exam; give the class a secret of its own", path.display());
    }
    Ok(secret)
}

/// Returns a hash as text.
pub(crate) fn hash<'a>(parts: impl IntoIterator<Item = &'a [u8]>) -> String {
    let mut hasher = Sha256::new();
    for part in parts {
        hasher.update((part.len() as u64).to_le_bytes());
        hasher.update(part);
    }
    hasher.finalize()[..16].iter().map(|byte| format!("{byte:02x}")).collect()
}
