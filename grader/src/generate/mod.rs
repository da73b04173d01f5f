//! Derives other versions of the code from the reference, which contains the solutions.
//!
//! [`packages`] removes the solutions from a whole package. [`bugs`] plants known mistakes, and
//! [`submission`] puts a student's files into a clean copy.

pub mod bugs;
pub mod packages;
pub mod submission;

/// Returns the settings of a starter's editor. They belong to the student, so they are not in the
/// starter's record, and an upgrade only adds those that are missing.
pub fn editor_files() -> crate::model::tree::Files {
    // Cargo locks the target folder during a build, so `cargo grade` would wait for the editor's
    // checks. And after a save, a check of all crates would take most of the processor.
    // The text view of a chapter shows all answers that its boxes should hide.
    let vscode = r#"{
  "rust-analyzer.cargo.targetDir": true,
  "rust-analyzer.check.workspace": false,
  "workbench.editorAssociations": { "*.md": "vscode.markdown.preview.editor" }
}
"#;
    let files = [(".ignore", include_str!("templates/ignore")), (".vscode/settings.json", vscode)];
    files.map(|(path, text)| (path.to_owned(), crate::model::given::plain(text.as_bytes()))).into()
}
