//! Warm target folders, which contain the compiled dependencies of the submissions.
//!
//! Each build starts from a copy of a warm folder, so it compiles little more than the student's
//! package.
//!
//! The sandbox must never contain the reference's version of the package that is being graded. So
//! each warm folder is compiled only from sources that may be visible: the reference's *earlier*
//! packages, and the starter's versions of all others. Nothing has to be removed from a copy, so
//! this code does not depend on how cargo arranges its files.
//!
//! Packages that depend on the same earlier ones share a folder. The folder without any package of
//! the reference is also used for builds on the student's own earlier packages.

use std::fs;
use std::os::unix::fs::{PermissionsExt, chown};
use std::path::PathBuf;

use anyhow::{Context, Error, Result, anyhow, bail};
use grader::grading::cargo_build::Built;
use grader::grading::report::progress::Progress;

use super::{Base, Sources, Workshop, tools};
use crate::files;
use crate::sandbox::Kind;

/// A warm folder that a class needs.
struct Wanted<'a> {
    /// The packages that come from the reference, in course order.
    reference: &'a [String],
    /// The packages of each build. Cargo chooses the features for all packages of a build together.
    /// So the same packages are built together here as for submissions.
    builds: Vec<Vec<&'a str>>,
}

impl Workshop {
    /// Builds the warm folders for these packages, unless they already exist.
    ///
    /// # Errors
    /// The course's own sources do not build in the sandbox.
    pub(crate) fn warm(&self, packages: &[&str], progress: &Progress) -> Result<()> {
        let code = self.hash_without(
            &[&[grader::model::workspace::COURSE][..], &grader::model::tree::TOOLS].concat(),
        );
        let starter =
            crate::seeds::hash(self.starter.values().flatten().map(|(_, text)| &text[..]));
        let (owner, profile) = (self.sandbox.owner(), self.subject_profile());
        let course = format!("{code} {starter} {} {owner:?} {profile:?}\n", self.rustc);
        let stamp = format!("{course}{packages:?}");
        let kept = self.warm_folders().join("stamp");
        let old = fs::read_to_string(&kept).unwrap_or_default();
        if old == stamp {
            return Ok(());
        }
        files::remove(&self.target())?;
        if old.starts_with(&course) {
            // Another assignment needs mostly the same dependencies. This folder has no solutions.
            fs::remove_file(&kept)
                .and_then(|()| fs::rename(self.warm_folder(&[]), self.target()))
                .context("cannot reuse the last assignment's prebuilt target folder")?;
        }
        files::remove(&self.warm_folders())?;
        fs::create_dir_all(self.warm_folders())
            .and_then(|()| {
                // A student's program may run as the user who owns the content of these folders.
                fs::set_permissions(self.warm_folders(), fs::Permissions::from_mode(0o700))
            })
            .context("the folder for warm target folders cannot be made")?;
        let wanted = self.wanted(packages);
        for (at, folder) in wanted.iter().enumerate() {
            // Start from the latest finished folder that contains only packages which this one may
            // contain.
            let mut done = wanted[..at].iter().rev().map(|done| done.reference);
            let from = done.find(|done| done.iter().all(|name| folder.reference.contains(name)));
            self.warm_one(folder, from, progress)?;
        }
        fs::write(&kept, stamp).context("the stamp of the warm target folders cannot be written")
    }

    fn wanted<'a>(&'a self, packages: &[&'a str]) -> Vec<Wanted<'a>> {
        let mut wanted = vec![Wanted { reference: &[], builds: vec![packages.to_vec()] }];
        for package in packages {
            let reference = self.below(package);
            match wanted.iter_mut().find(|folder| folder.reference == reference) {
                Some(folder) => folder.builds.push(vec![package]),
                None => wanted.push(Wanted { reference, builds: vec![vec![package]] }),
            }
        }
        wanted
    }

    fn warm_one(
        &self,
        wanted: &Wanted<'_>,
        from: Option<&[String]>,
        progress: &Progress,
    ) -> Result<()> {
        let (target, owner) = (self.target(), self.sandbox.owner());
        match from {
            Some(from) => files::copy(&self.warm_folder(from), &target, owner)?,
            None => fs::create_dir_all(&target)
                .and_then(|()| chown(&target, owner, owner))
                .context("the target folder cannot be made")?,
        }
        let sources = self.ground(wanted.reference);
        self.lay(&sources, &self.ground(from.unwrap_or_default()))?;
        self.fetch()?;
        let mut programs = Vec::new();
        for packages in &wanted.builds {
            let built = self.cargo(&sources, packages, progress).map_err(|e| self.advise(&e))?;
            for package in packages {
                let folder = self.folder(package);
                let program = built.test_program(&folder).ok_or_else(|| {
                    let errors = built.errors_for(&folder);
                    self.advise(&anyhow!("the course's own {package} does not build:\n{errors}"))
                })?;
                programs.push(program.to_owned());
            }
        }
        // Remove the programs, because each submission links its own. Copying them would take
        // longer than everything else.
        for program in &programs {
            let _ = fs::remove_file(program);
        }
        fs::rename(&target, self.warm_folder(wanted.reference))
            .context("cannot save the prebuilt target folder")
    }

    /// Adds the next step to a failed build of the course's own code.
    fn advise(&self, error: &Error) -> Error {
        let advice = match self.sandbox.kind {
            Kind::None => "Check that `cargo grade` works in this clone, in the same terminal.",
            Kind::Bwrap | Kind::Uid => tools::SANDBOX_ADVICE,
        };
        anyhow!("{}\n{advice}", format!("{error:#}").trim_end())
    }

    /// Writes the course folder, as [`files::lay`] does. The sandbox's user can read it, whatever the
    /// umask is.
    fn lay(&self, sources: &Sources, compiled: &Sources) -> Result<()> {
        files::lay(&self.course_folder(), &self.whole(sources), &self.whole(compiled))?;
        self.share(&self.course_folder())
    }

    /// Builds packages from these sources: one package on the reference's earlier ones, or all
    /// given packages on the student's own.
    ///
    /// # Errors
    /// A folder cannot be created, or cargo cannot be started. Packages that do not compile are
    /// missing from the result.
    pub(crate) fn build(
        &self,
        base: Base,
        sources: &Sources,
        packages: &[&str],
        progress: &Progress,
    ) -> Result<Built> {
        let reference = match (base, packages) {
            (Base::Ours, [package]) => self.below(package),
            (Base::Ours, _) => {
                bail!("only one package can be built on the reference's packages, not {packages:?}")
            }
            (Base::Own, _) => &[],
        };
        let ground = self.ground(reference);
        let mut mixed = ground.clone();
        for (package, theirs) in sources {
            if base == Base::Own || packages.contains(&package.as_str()) {
                mixed.insert(package.clone(), theirs.clone());
            }
        }
        self.lay(&mixed, &ground)?;
        files::remove(&self.target())?;
        files::copy(&self.warm_folder(reference), &self.target(), self.sandbox.owner())?;
        self.cargo(&mixed, packages, progress)
    }

    /// Returns the sources of a warm folder: these packages from the reference, and the others from
    /// the starter.
    fn ground(&self, reference: &[String]) -> Sources {
        let mut sources = self.starter.clone();
        for package in reference {
            sources.insert(package.clone(), self.reference[package].clone());
        }
        sources
    }

    fn warm_folders(&self) -> PathBuf {
        self.place.join("warm")
    }

    /// Returns the warm folder that contains these packages of the reference.
    fn warm_folder(&self, reference: &[String]) -> PathBuf {
        let name = if reference.is_empty() { "starter".into() } else { reference.join("+") };
        self.warm_folders().join(name)
    }
}
