//! The command line of the test programs and the judge. Other programs call it, so it has few
//! options, and an unknown one is an error.

use std::path::PathBuf;
use std::process::ExitCode;

pub(super) enum Command {
    Grade {
        test: String,
        seeds: Vec<u64>,
        subject: Option<PathBuf>,
        /// Discard the subject's answers.
        mute: bool,
        show: Show,
    },
    List,
    Fingerprints,
    /// The name of the suite, if there is one.
    Subject(Option<String>),
    Libtest,
    Bad(String),
}

/// Options for the presentation of a failure.
#[derive(Debug, Default)]
pub struct Show {
    /// The file for the trace of the last run.
    pub trace: Option<PathBuf>,
    /// Do not repeat a failed run to check whether it is deterministic, or to shorten it.
    pub brief: bool,
}

pub(super) fn parse(args: impl Iterator<Item = String>) -> Command {
    let args: Vec<String> = args.collect();
    match args.first().map(String::as_str) {
        Some("subject") if args.len() <= 2 => {
            Command::Subject(args.get(1).filter(|of| !of.is_empty()).cloned())
        }
        Some("tests") if args.len() == 1 => Command::List,
        Some("fingerprints") if args.len() == 1 => Command::Fingerprints,
        Some("grade") => grade(&secret_args(&args[1..])).unwrap_or_else(Command::Bad),
        _ => Command::Libtest,
    }
}

/// The environment variable with additional arguments that other users of the machine must not see:
/// hidden seeds, and `--mute`.
pub const SECRET_ARGS: &str = "TINYKV_JUDGE";

fn secret_args(args: &[String]) -> Vec<String> {
    let more = std::env::var(SECRET_ARGS).unwrap_or_default();
    args.iter().cloned().chain(more.split_whitespace().map(str::to_owned)).collect()
}

fn grade(args: &[String]) -> Result<Command, String> {
    let [test, options @ ..] = args else {
        return Err("grade needs the name of a test".into());
    };
    let (mut seeds, mut subject, mut mute, mut show) = (vec![1], None, false, Show::default());
    let mut options = options.iter();
    while let Some(option) = options.next() {
        let mut value = || options.next().ok_or(format!("{option} needs a value"));
        match option.as_str() {
            "--seeds" => seeds = parse_seeds(value()?)?,
            "--subject" => subject = Some(PathBuf::from(value()?)),
            "--trace" => show.trace = Some(PathBuf::from(value()?)),
            "--brief" => show.brief = true,
            "--mute" => mute = true,
            _ => return Err(format!("unknown option {option:?}")),
        }
    }
    Ok(Command::Grade { test: test.clone(), seeds, subject, mute, show })
}

fn parse_seeds(text: &str) -> Result<Vec<u64>, String> {
    text.split(',')
        .map(|seed| {
            seed.parse().map_err(|_| format!("{seed:?} is not a seed (a number below 2^64)"))
        })
        .collect()
}

pub(super) fn usage(why: &str) -> ExitCode {
    eprintln!(
        "{why}\nusage: PROGRAM grade TEST [--seeds 1,2,3] [--subject PATH] [--trace FILE] [--brief] | tests | subject [STAGE]"
    );
    ExitCode::from(3)
}
