//! An official client that makes one call at a time, and keeps its caches in between.
//!
//! The programs in `grader/interop/clients` read a call from each line of their input:
//!
//! | line | the client |
//! |---|---|
//! | `get KEY` | reads a key |
//! | `scan FROM TO` | reads a range |
//! | `reverse FROM TO` | reads it backwards |
//! | `count FROM TO` | returns the number of pairs in its checksum |
//! | `delete FROM TO` | deletes it |
//! | `put KEY KEY VALUE` | writes two keys |
//!
//! For `TO`, `NONE` means no bound, and `TAIL` is ten `ff` bytes. A program has only the calls that
//! its test makes.
//!
//! Each call is a transaction, or a raw call if its name begins with `raw-`. The answer is one line:
//! `ok` and the values that were read, or `error` and the reason.

use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Child, Command, Stdio};
use std::sync::LazyLock;
use std::thread;

use tempfile::NamedTempFile;
use tikv_client::{
    BoundRange, CheckLevel, KvPair, RawClient, TransactionClient, TransactionOptions, Value,
};
use tokio::sync::mpsc::{self, Receiver};
use tokio::task::block_in_place;
use tokio::time::timeout;

use crate::clients::languages::{end, python_program};
use crate::clients::official_clients::TIMEOUT;

/// The command of the Python program, unless the language is skipped. Each preparation takes seconds.
pub(super) static PYTHON: LazyLock<Option<Command>> = LazyLock::new(python_program);

pub(super) enum Caller {
    Rust(RawClient, TransactionClient),
    Program(Program),
}

impl Caller {
    /// Connects the Rust client, with its default settings.
    pub(super) async fn rust(pd: &str) -> Caller {
        let raw = RawClient::new(vec![pd]).await.expect("PD answers");
        Caller::Rust(raw, TransactionClient::new(vec![pd]).await.expect("PD answers"))
    }

    /// Connects the official Python client. Returns `None` if the language is skipped.
    pub(super) async fn python(pd: &str) -> Option<Caller> {
        let prepared = block_in_place(|| PYTHON.as_ref())?;
        let mut command = Command::new(prepared.get_program());
        command.args(prepared.get_args());
        let mut program = Program::start(command.args(["--calls", "tikv-client", pd]));
        // This call has too few arguments, so it fails as soon as the program is connected.
        program.call("raw-get").await.expect_err("it names no key");
        Some(Caller::Program(program))
    }

    /// Makes a call, and returns the values that it has read, with spaces between them.
    pub(super) async fn call(&mut self, line: &str) -> Result<String, String> {
        match self {
            Caller::Program(program) => program.call(line).await,
            Caller::Rust(raw, transactions) => {
                let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
                let values = match words[0].strip_prefix("raw-") {
                    Some(name) => raw_call(raw, name, &words[1..]).await,
                    None => txn_call(transactions, &words[0], &words[1..]).await,
                };
                let values = values.map_err(|error| error.to_string())?;
                Ok(String::from_utf8_lossy(&values.join(&b' ')).into())
            }
        }
    }
}

type Values = Result<Vec<Value>, Box<tikv_client::Error>>;

fn range(args: &[String]) -> BoundRange {
    let from = args[0].clone().into_bytes();
    match &args[1][..] {
        "NONE" => (from..).into(),
        "TAIL" => (from..vec![0xff; 10]).into(),
        to => (from..to.into()).into(),
    }
}

async fn raw_call(client: &RawClient, name: &str, args: &[String]) -> Values {
    match name {
        "get" => Ok(Vec::from_iter(client.get(args[0].clone()).await?)),
        "scan" => {
            let pairs = client.scan(range(args), 10).await?;
            Ok(pairs.into_iter().map(KvPair::into_value).collect())
        }
        "delete" => {
            client.delete_range(range(args)).await?;
            Ok(Vec::new())
        }
        _ => {
            let pairs = args[..2].iter().map(|key| (key.clone(), args[2].clone()));
            client.batch_put(pairs).await?;
            Ok(Vec::new())
        }
    }
}

async fn txn_call(client: &TransactionClient, name: &str, args: &[String]) -> Values {
    let options = TransactionOptions::new_optimistic().drop_check(CheckLevel::None);
    let mut txn = client.begin_with_options(options).await?;
    match name {
        "get" => Ok(Vec::from_iter(txn.get(args[0].clone()).await?)),
        "scan" => {
            let pairs = txn.scan(range(args), 10).await?;
            Ok(pairs.map(KvPair::into_value).collect())
        }
        "reverse" => {
            let pairs = txn.scan_reverse(range(args), 10).await?;
            Ok(pairs.map(KvPair::into_value).collect())
        }
        _ => {
            for key in &args[..2] {
                txn.put(key.clone(), args[2].clone()).await?;
            }
            txn.commit().await?;
            Ok(Vec::new())
        }
    }
}

/// The running program of another language.
pub(super) struct Program {
    child: Child,
    answers: Receiver<String>,
    log: NamedTempFile,
}

impl Program {
    pub(super) fn start(command: &mut Command) -> Program {
        let log = NamedTempFile::new().unwrap();
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(log.reopen().unwrap());
        let mut child = command.spawn().expect("the program was just built");
        let mut lines = BufReader::new(child.stdout.take().unwrap()).lines().map_while(Result::ok);
        let (sender, answers) = mpsc::channel(1);
        thread::spawn(move || lines.try_for_each(|line| sender.blocking_send(line)));
        Program { child, answers, log }
    }

    async fn call(&mut self, line: &str) -> Result<String, String> {
        writeln!(self.child.stdin.as_ref().unwrap(), "{line}").expect("the program runs");
        // Clients repeat a call for about a minute, and their own error explains more.
        let Ok(Some(answer)) = timeout(2 * TIMEOUT, self.answers.recv()).await else {
            panic!("no answer to `{line}`:\n{}", end(&std::fs::read(self.log.path()).unwrap()));
        };
        match answer.strip_prefix("ok") {
            Some(values) => Ok(values.trim().to_owned()),
            None => Err(answer),
        }
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        // The program may have ended by itself.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
