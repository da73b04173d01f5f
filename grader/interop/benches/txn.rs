//! Runs the part `txn` of the bench `rivals`.

mod common;
mod tables;

fn main() {
    tables::run("txn");
}
