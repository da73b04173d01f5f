//! Checks that each plan in the book contains every stage, and that the hours in the plans and in
//! the README match the holes.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use grader::model::course::Course;

/// The allowed difference in hours between a plan and the sum. Plans are written in half hours, and
/// the estimates are rough.
const SLACK: f64 = 0.5;

/// The hours of reading for each hour of writing. It is an estimate.
const READING: f64 = 1.1;

/// The further hours of the first week, for the set-up and the opening chapters. It is an estimate.
const FIRST_WEEK: f64 = 4.0;

/// Parses a row of a plan: its stages and its hours.
fn row(line: &str) -> Option<(Vec<&str>, f64)> {
    let cells: Vec<&str> = line.split('|').map(str::trim).collect();
    let [_, week, stages, hours, ..] = cells[..] else { return None };
    week.parse::<u32>().ok()?;
    Some((stages.split(',').map(str::trim).collect(), hours.parse().ok()?))
}

/// Returns the sentence about a plan's weeks.
fn hours_with_reading(writing: impl Iterator<Item = f64>) -> String {
    let mut hours: Vec<f64> = writing.map(|hours| (1.0 + READING) * hours).collect();
    hours[0] += FIRST_WEEK;
    let weeks = f64::from(u32::try_from(hours.len()).unwrap());
    let mean = hours.iter().sum::<f64>() / weeks;
    let rounded = (mean * 2.0).round() / 2.0;
    let longest = hours.into_iter().fold(0.0, f64::max).round();
    format!("a week takes {rounded} hours on average, and the longest {longest}.")
}

/// Returns the mistakes in a page of plans.
fn complaints(page: &str, course: &Course) -> Vec<String> {
    let mut complaints = Vec::new();
    for plan in page.split("\n## ").skip(1) {
        let title = plan.lines().next().unwrap_or_default();
        let rows: Vec<_> = plan.lines().filter_map(row).collect();
        let mut weeks: BTreeMap<&str, u32> = BTreeMap::new();
        for (stages, _) in &rows {
            stages.iter().for_each(|stage| *weeks.entry(stage).or_default() += 1);
        }
        for stage in course.stages.iter().filter(|s| !s.extra) {
            if !weeks.contains_key(stage.id.as_str()) {
                complaints.push(format!("{title}: stage {} is in no week", stage.id));
            }
        }
        let claim = hours_with_reading(rows.iter().map(|(_, hours)| *hours));
        if !plan.replace('\n', " ").contains(&claim) {
            complaints.push(format!("{title}: the plan must say \"{claim}\""));
        }
        for (week, (stages, hours)) in (1..).zip(&rows) {
            let mut sum = 0.0;
            for id in stages {
                let Some(stage) = course.stages.iter().find(|s| s.id == *id) else {
                    complaints.push(format!("{title}, week {week}: there is no stage {id}"));
                    continue;
                };
                let minutes: u32 = stage.holes.iter().map(|h| h.minutes).sum();
                sum += f64::from(minutes) / 60.0 / f64::from(weeks[id]);
            }
            if (sum - hours).abs() > SLACK {
                complaints.push(format!(
                    "{title}, week {week}: the plan says {hours} hours, but the holes take {sum:.1}"
                ));
            }
        }
    }
    complaints
}

#[test]
fn the_plans_have_every_stage_and_add_up() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let read = |path: &str| fs::read_to_string(root.join(path)).unwrap();
    let (page, text) = (read("docs/src/plans.md"), read("grader/course.toml"));
    let course = Course::parse(&text).unwrap();
    let wrong = complaints(&page, &course);
    assert!(wrong.is_empty(), "docs/src/plans.md:\n{}", wrong.join("\n"));
    assert!(page.contains(&format!("needs\n{FIRST_WEEK} hours more")));
    // Test the check itself: a missing stage, an extra hour, an unknown stage, and a wrong mean.
    for (from, to, says) in [
        ("| 2AA | 3 |", "| 1 | 3 |", "stage 2AA is in no week"),
        ("| 3B | 7.5 |", "| 3B | 9 |", "the plan says 9 hours"),
        ("| 3C | 6.5 |", "| 3D | 6.5 |", "there is no stage 3D"),
        ("takes 8 hours", "takes 6 hours", "must say \"a week takes 8 hours"),
    ] {
        assert!(page.contains(from), "no {from}");
        let wrong = complaints(&page.replacen(from, to, 1), &course);
        assert!(wrong.iter().any(|w| w.contains(says)), "{from} -> {to}: {wrong:?}");
    }
}

#[test]
fn the_readme_has_the_hours_of_each_project() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let read = |path: &str| fs::read_to_string(root.join(path)).unwrap();
    let (readme, course) = (read("README.md"), Course::parse(&read("grader/course.toml")).unwrap());
    for project in ["1", "2", "3", "4"] {
        let stages = course.stages.iter().filter(|s| !s.extra && s.id.starts_with(project));
        let minutes: u32 = stages.flat_map(|s| &s.holes).map(|h| h.minutes).sum();
        let hours = ((minutes + 30) / 60).to_string();
        let row = readme.lines().find(|line| line.starts_with(&format!("| [{project}](")));
        let stated = row.and_then(|row| row.split('|').nth(3)).map(str::trim);
        assert_eq!(stated, Some(hours.as_str()), "README.md: the hours of project {project}");
    }
}
