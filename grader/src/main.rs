//! The program `grade`. All of its code is in the library.

fn main() -> std::process::ExitCode {
    grader::cli::main()
}
