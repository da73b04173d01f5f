//! Runs the part `regions` of the bench `rivals`.

mod common;
mod tables;

fn main() {
    tables::run("regions");
}
