//! The program that `cargo grade` starts for the commands of authors and instructors.

fn main() -> std::process::ExitCode {
    grader::cli::main_with(author::commands::run)
}
