//! Rounds shares and averages for readers. A value that is short of its maximum never looks like
//! the maximum.

/// Formats a share from 0 to 1 as a whole percentage, without the sign.
pub(crate) fn percent(share: f64) -> String {
    format!("{:.0}", short_of(100.0 * share, 100.0, 1.0))
}

/// Formats a share from 0 to 1 with four decimals.
pub(crate) fn share(share: f64) -> String {
    format!("{:.4}", short_of(share, 1.0, 0.0001))
}

/// Formats a mean or a median of points with two decimals.
pub(crate) fn average(points: f64, worth: impl Into<f64>) -> String {
    format!("{:.2}", short_of(points, worth.into(), 0.01))
}

/// Keeps a value that is below `most` at least one `step` below it.
fn short_of(value: f64, most: f64, step: f64) -> f64 {
    if value < most { value.min(most - step) } else { value }
}

#[cfg(test)]
mod tests {
    use super::{average, percent, share};

    #[test]
    fn only_the_maximum_looks_like_the_maximum() {
        assert_eq!([0.0, 0.666, 0.9986, 1.0].map(percent), ["0", "67", "99", "100"]);
        assert_eq!([0.5, 0.99999, 1.0].map(share), ["0.5000", "0.9999", "1.0000"]);
        assert_eq!([3.456, 5.998, 6.0].map(|mean| average(mean, 6)), ["3.46", "5.99", "6.00"]);
        assert_eq!(average(0.0, 0), "0.00");
    }
}
