//! "Did you mean": finds the known name that is most similar to the typed one.

/// Returns the most similar of the `known` names, if it is similar enough to be a typing mistake or
/// contains the typed text.
pub fn nearest<'a>(typed: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let lower = typed.to_lowercase();
    known
        .into_iter()
        .map(|name| {
            let candidate = name.to_lowercase();
            // Test names are long, so students often type only a part.
            let within = if lower.len() >= 3 && candidate.contains(&lower) { 0.9 } else { 0.0 };
            (name, strsim::jaro_winkler(&lower, &candidate).max(within))
        })
        .filter(|(_, score)| *score > 0.75)
        .max_by(|a, b| a.1.total_cmp(&b.1))
        .map(|(name, _)| name)
}

/// Returns `; did you mean X?`, or an empty string.
pub fn did_you_mean<'a>(typed: &str, known: impl IntoIterator<Item = &'a str>) -> String {
    nearest(typed, known).map(|name| format!("; did you mean `{name}`?")).unwrap_or_default()
}
