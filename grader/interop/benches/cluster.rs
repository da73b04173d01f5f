//! Runs the part `cluster` of the bench `rivals`.

mod common;
mod tables;

fn main() {
    tables::run("cluster");
}
