//! Draws the distribution of a class's points as an SVG picture inside the class page.

use super::overview::mean_and_median;
use super::shown;

/// The number of bars. Each covers an equal share of the points.
const BARS: u32 = 10;
/// The sizes in the picture's units: a bar with its gap, the highest bar, and the margin.
const STEP: u32 = 38;
const HEIGHT: u32 = 160;
const MARGIN: u32 = 20;

/// Renders the points of the students, of which a full solution gets `worth`.
pub(super) fn render(mut points: Vec<f64>, worth: f64) -> String {
    points.sort_by(f64::total_cmp);
    if worth <= 0.0 || points.is_empty() {
        return "<p>No submission has points.</p>\n".into();
    }
    let edge = |bar: u32| (100.0 * worth * f64::from(bar) / f64::from(BARS)).round() / 100.0;
    let mut counts = [0_u32; BARS as usize];
    for points in &points {
        counts[(1..BARS).filter(|bar| edge(*bar) <= *points).count()] += 1;
    }
    let (most, floor) = (counts.into_iter().max().unwrap_or(1), MARGIN + HEIGHT);
    let mut shapes = String::new();
    for (bar, count) in (0..).zip(counts).filter(|(_, count)| *count > 0) {
        let (left, height) = (MARGIN + bar * STEP, (HEIGHT * count).div_ceil(most));
        shapes += &format!(
            "<rect x={} y={} width={} height={height}><title>{} to {} points: {count}</title></rect><text x={} y={}>{count}</text>\n",
            left + 1,
            floor - height,
            STEP - 2,
            edge(bar),
            edge(bar + 1),
            left + STEP / 2,
            floor - height - 5
        );
    }
    for bar in 0..=BARS {
        shapes += &format!("<text x={} y={}>{}</text>", MARGIN + bar * STEP, floor + 16, edge(bar));
    }
    let (width, (mean, median)) = (2 * MARGIN + BARS * STEP, mean_and_median(&points));
    let [mean, median] = [mean, median].map(|value| shown::average(value, worth));
    format!(
        "<svg viewBox=\"0 0 {width} {}\" role=img aria-label=\"The number of students by points\">\n{shapes}\n<path d=\"M{MARGIN} {floor}h{}\" stroke=currentColor></path><text x={} y={}>points</text></svg>\n<p>Mean {mean}, median {median}, of {} with points.</p>\n",
        floor + 40,
        BARS * STEP,
        width / 2,
        floor + 34,
        points.len()
    )
}
