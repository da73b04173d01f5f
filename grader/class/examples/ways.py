#!/usr/bin/env python3
"""Hands in one correct solution of stage 1 in 95 ways, grades them, and checks every row.

    grader/class/examples/ways.py DIR                # the 95 ways
    grader/class/examples/ways.py DIR --distinct 30  # time and memory for 30 different solutions

Needs Python 3.15, `zip`, `zstd` and a working sandbox. Ways with the same sources share one build.
Running the command again with the same DIR continues the grading.
"""

import argparse
import csv
import io
import json
import os
import re
import shutil
import subprocess
import sys
import tarfile
import time
import zipfile
from pathlib import Path

COURSE = Path(__file__).resolve().parents[3]
PROJECT = "project1-standalone/"
SRC = PROJECT + "src/"
POINT, SCAN, STORAGE = SRC + "raw/point.rs", SRC + "raw/scan.rs", SRC + "storage/standalone.rs"
BASE = "grader/base.json"
FULL, PARTIAL, ZERO, REFUSED = "all points", "some points", "no points", "refused"


def zipped(files, method=zipfile.ZIP_DEFLATED):
    packed = io.BytesIO()
    with zipfile.ZipFile(packed, "w", method, compresslevel=1) as archive:
        for name, content in files.items():
            archive.writestr(name, content)
    return packed.getvalue()


def tarred(files, compression="", form=tarfile.GNU_FORMAT):
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w:" + compression, format=form) as archive:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            archive.addfile(entry, io.BytesIO(content))
    return packed.getvalue()


def output(*command, **options):
    return subprocess.run(command, check=True, capture_output=True, **options).stdout


def renamed(files, rename):
    return {rename(name): content for name, content in files.items()}


def below(folder, files):
    return renamed(files, lambda name: folder + name)


def edited(files, edit):
    return {name: edit(content) for name, content in files.items()}


def appended(files, name, text):
    return files | {name: files[name] + text}


def only(files, prefix):
    return {name: content for name, content in files.items() if name.startswith(prefix)}


def ways(starter, changed, folder):
    """Yields the name, the content (a file or a folder), the result, and a part of `why`.

    A way without a result gets all points. A way without a text needs no review.
    """
    whole = starter | changed
    work = only(whole, SRC)
    archive = zipped(work)
    src = renamed(work, lambda name: name.removeprefix(PROJECT))
    loose = renamed(changed, os.path.basename)
    typo = appended(work, SCAN, b"fn typo( {\n")

    yield "folder", whole
    yield "whole.zip", zipped(below("tinykv/", whole))
    yield "whole-tar.tar.gz", tarred(below("./", whole), "gz")
    yield "stored.zip", zipped(work, zipfile.ZIP_STORED)
    yield "info-zip.zip", output("zip", "-qr", "-", SRC, cwd=folder / "folder")
    yield "capitals.ZIP", archive
    yield "gnu.tar", tarred(work)
    yield "pax.tar", tarred(work, form=tarfile.PAX_FORMAT)
    yield "short-ending.tgz", tarred(work, "gz")
    yield "xz.tar.xz", tarred(work, "xz")
    yield "bzip2.tar.bz2", tarred(work, "bz2")
    yield "zstd.tar.zst", output("zstd", input=tarred(work))
    yield "tar-named-zip.zip", tarred(work, "gz")
    yield "zip-named-tar.tar.gz", archive
    yield "not-compressed.tar.gz", tarred(work)
    yield "no-ending", archive
    yield "double-ending.zip.zip", archive
    yield "numbered-by-browser.tar (1).gz", tarred(work, "gz")

    forks = renamed(edited(changed, lambda _: b"\0\5\26\7"), lambda n: "/._".join(n.rsplit("/", 1)))
    yield "macos.zip", zipped(work | below("__MACOSX/", forks) | {".DS_Store": b"\0"})
    yield "macos-tar.tar.gz", tarred(work | forks, "gz")
    yield "backslashes.zip", zipped(renamed(work, lambda name: name.replace("/", "\\")))
    for page, word in [("cp437", "Übung"), ("cp866", "Задача"), ("gbk", "作业"), ("sjis", "課題")]:
        encoded = word.encode(page)
        mark = "Q" * len(encoded) + "-work/"
        yield f"{page}.zip", zipped(below(mark, work)).replace(mark.encode(), encoded + b"-work/")

    yield "Ada Byron_17_assignsubmission_file", {"work.zip": archive}
    yield "Bo Li_18_assignsubmission_file_", {"work.tgz": tarred(work, "gz"), "report.pdf": b"%PDF"}
    yield "byronada_LATE_17_90210_work-1.zip", archive
    yield "Project 1_ada_attempt_2026-10-05-23-59-01_work.zip", archive
    yield "zip-in-zip.zip", zipped({"work.zip": archive})
    yield "tar-in-zip.zip", zipped({"upload/work.tar.xz": tarred(work, "xz")})
    yield "zip-in-tar.tar", tarred({"work.zip": archive})
    yield "two-levels", {"outer.zip": zipped({"inner.zip": archive})}
    yield "unpacked-beside-archive", work | {"work.zip": zipped(typo)}, FULL, "was not opened"

    yield "with-target.zip", zipped(work | {"target/debug/big": bytes(300 << 20)})
    yield "with-scratch-copy.tgz", tarred(work | below("target/grade/old/", typo), "gz")
    yield "with-history.zip", zipped(work | below(".history/", typo))
    yield "with-target-folder", work | below("target/grade/old/", typo)
    yield "with-git", work | {".git/HEAD": b"ref: refs/heads/main\n"}
    yield "with-vendor.zip", zipped(work | {"vendor/big/src/lib.rs": b" " * (2 << 20)})
    yield "with-editor-files.zip", zipped(work | {POINT + "~": b"x", POINT + ".orig": b"x"})
    yield "with-starter.zip", zipped(below("mine/", work) | below("given/", only(starter, SRC)))
    yield "with-backup.zip", zipped(work | below("backup/", typo)), FULL, "the outer one"
    yield "with-copy.zip", zipped(work | {SCAN[:-3] + " - Copy.rs": typo[SCAN]}), FULL, "not used"

    yield "changed-only.zip", zipped(changed)
    yield "changed-only-folder", changed
    yield "one-project.zip", zipped(only(whole, PROJECT))
    yield "project-content.zip", zipped(renamed(only(whole, PROJECT), lambda n: n[len(PROJECT):]))
    yield "src-alone.zip", zipped(src)
    yield "src-content", renamed(work, lambda name: name.removeprefix(SRC))
    yield "renamed-project.zip", zipped(below("lab1/", src))
    yield "loose.zip", zipped(loose)
    yield "loose-numbered", renamed(loose, lambda name: name.replace(".rs", " (1).rs"))
    yield "letter-case.zip", zipped(renamed(work, str.title))
    yield "five-folders", below("Users/ada/Documents/uni/tinykv/", work)
    yield "five-folders-zip.zip", zipped(below("home/ada/src/uni/tinykv/", work))
    yield "one-file.rs", changed[STORAGE], PARTIAL, "a file with holes is missing"

    yield "crlf.zip", zipped(edited(whole, lambda text: text.replace(b"\n", b"\r\n")))
    yield "byte-order-mark.zip", zipped(edited(work, lambda text: b"\xef\xbb\xbf" + text))
    yield "utf-16.zip", zipped(edited(changed, lambda text: text.decode().encode("utf-16")))
    yield "latin-1.zip", zipped(edited(changed, lambda text: text.decode().encode("latin-1")))
    yield "notepad.zip", zipped(renamed(work, lambda name: name + ".txt" * (name == POINT)))
    beside = work | {POINT: starter[POINT], POINT + ".txt": work[POINT]}
    yield "notepad-beside.zip", zipped(beside), FULL, "was used instead"

    helper = b"/// Helps.\npub fn helper() {}\n"
    uses = appended(work, POINT, b"use crate::keys::helper;\n")
    yield "given-file.zip", zipped(appended(uses, SRC + "keys.rs", helper)), FULL, "given file was"
    yield "fixed-file.zip", zipped(appended(work, SRC + "clock.rs", helper)), FULL, "tests depend"
    module = appended(src, "src/lib.rs", b"mod mine;\n") | {"src/mine.rs": helper}
    yield "new-module.zip", zipped(module)
    yield "changed-test.zip", zipped(work | {PROJECT + "tests/main.rs": b"fn main() {}"})
    manifest = appended(whole, PROJECT + "Cargo.toml", b'[dependencies.itertools]\nversion = "*"\n')
    dependency = appended(manifest, SCAN, b"use itertools::Itertools;\n")
    yield "dependency.zip", zipped(dependency), PARTIAL, "graded without " + SCAN
    yield "typo.zip", zipped(typo), PARTIAL, "graded without " + SCAN
    yield "starter.zip", zipped(only(starter, SRC)), ZERO, "no test passes"
    # This release has a line that no longer compiles, so only a merge earns the points.
    old_line, base = "use crate::removed;\n", json.loads(starter[BASE])
    base["course"], base["sources"][SCAN] = "0.0.9", old_line + base["sources"][SCAN]
    older = work | {SCAN: old_line.encode() + work[SCAN], BASE: json.dumps(base).encode()}
    yield "older-starter.zip", zipped(older)
    version = {"grader/course.toml": b'version = "0.0.9"\n'}
    yield "older-without-record.zip", zipped(work | version), FULL, "course 0.0.9"

    for name in ["Zoë Müller", "李雷", "O'Neil, \"Pat\"", "=1+1", "<b>bold", "long" * 55]:
        yield name + ".zip", archive
    yield os.fsdecode(b"M\xfcller.zip"), archive
    yield "alice", work, FULL, "several entries"
    yield "alice.zip", archive, FULL, "several entries"

    locked = output("zip", "-qr", "-P", "secret", "-", SRC, cwd=folder / "folder")
    yield "seven.7z", b"7z\xbc\xaf\x27\x1c\0\4", REFUSED, "a .7z file: please hand in a zip"
    yield "winrar.rar", b"Rar!\x1a\7\1\0", REFUSED, "a .rar file: please hand in a zip"
    yield "rar-in-folder", {"work.zip": b"Rar!\x1a\7\1\0"}, REFUSED, "work.zip is a .rar file"
    yield "word.docx", zipped({"word/document.xml": work[POINT]}), REFUSED, "only word.docx"
    yield "report.zip", zipped({"report.pdf": b"%PDF"}), REFUSED, "a zip that contains " + SRC
    yield "login-page.zip", b"<html>Sign in</html>", REFUSED, "not a zip or tar file"
    yield "empty-file.zip", b"", REFUSED, "is empty"
    yield "empty-folder", {}, REFUSED, "no other files"
    yield "cut-off.zip", archive[:9000], REFUSED, "damaged or incomplete"
    yield "cut-off-tar.tgz", tarred(work, "gz")[:9000], REFUSED, "damaged or incomplete"
    yield "password.zip", locked, REFUSED, "has a password"
    yield "lzma.zip", zipped(changed, zipfile.ZIP_LZMA), REFUSED, "default settings"
    yield "two-copies.zip", zipped(below("a/", work) | below("b/", typo)), REFUSED, "only one"
    yield "parent-folder.zip", zipped(below("../", work)), REFUSED, "leads out"


def save(path, content):
    if isinstance(content, dict):
        path.mkdir()
        for name, text in content.items():
            save(path / name, text)
    else:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)


def solution(name):
    text = re.sub(rb" *// (BEGIN|END) SOLUTION.*\n", b"", (COURSE / name).read_bytes())
    return text + "// Written by Zoë.\n".encode()


def table(path):
    with open(path, encoding="utf-8-sig", newline="") as file:
        return {row["student"].removeprefix("'"): row for row in csv.DictReader(file)}


def is_expected(row, result=FULL, why=""):
    points = {0.0: ZERO, float(row["worth"]): FULL}.get(float(row["points"]), PARTIAL)
    found = points if row["fate"] == "graded" else row["fate"]
    return found == result and why in row["why"] and bool(why) == bool(row["why"])


def memory(root):
    """Returns the resident bytes of a process and its descendants. `getrusage` misses sandboxes."""
    children, pages = {}, {}
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            fields = Path("/proc", pid, "stat").read_bytes().rsplit(b")", 1)[1].split()
        except (OSError, IndexError):
            continue  # The process has ended.
        children.setdefault(int(fields[1]), []).append(int(pid))
        pages[int(pid)] = int(fields[21])
    tree = [root]
    for pid in tree:
        tree += children.get(pid, [])
    return sum(pages.get(pid, 0) for pid in tree) * os.sysconf("SC_PAGE_SIZE")


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("dir", type=Path, help="a folder for the submissions and the report")
    parser.add_argument("--distinct", type=int, metavar="N", help="grade N different solutions")
    options = parser.parse_args()
    handout, folder, out = (options.dir.resolve() / f"ways-{n}" for n in ["starter", "in", "out"])
    for old in [handout, folder]:
        shutil.rmtree(old, ignore_errors=True)
    folder.mkdir(parents=True, mode=0o700)
    subprocess.run(["cargo", "grade", "handout", handout], cwd=COURSE, check=True)
    files = sorted(path for path in handout.rglob("*") if path.is_file())
    starter = {str(path.relative_to(handout)): path.read_bytes() for path in files}
    changed = {name: solution(name) for name in [POINT, SCAN, STORAGE]}
    distinct = (
        (f"{n}.zip", zipped(appended(starter | changed, POINT, b"// %d\n" % n)))
        for n in range(options.distinct or 0)
    )
    expected = {}
    for name, content, *result in distinct if options.distinct else ways(starter, changed, folder):
        save(folder / name, content)
        expected[os.fsencode(name).decode(errors="replace")] = result

    started = time.monotonic()
    command = ["cargo", "grade", "class", folder, "--out", out, "--stages", "1"]
    grader, peak = subprocess.Popen(command, cwd=COURSE), 0
    while grader.poll() is None:
        peak = max(peak, memory(grader.pid))
        time.sleep(0.1)
    if grader.returncode not in (0, 1):
        sys.exit("the class was not graded")
    seconds = time.monotonic() - started
    entries = json.loads((out / "gradebook.json").read_bytes())["entries"]
    ids, rows = {entry["upload"]: entry["id"] for entry in entries}, table(out / "class.csv")
    wrong = [name for name, result in expected.items() if not is_expected(rows[ids[name]], *result)]
    for name in wrong:
        print(f"WRONG {name}: expected {expected[name] or FULL}, found {rows[ids[name]]}")
    times = table(out / "times.csv").values()
    build, tests = (sum(float(row[column]) for row in times) for column in ["build", "tests"])
    print(f"{len(expected)} entries, {len(wrong)} wrong, in {seconds:.0f} s")
    print(f"builds {build:.0f} s, tests {tests:.0f} s, peak memory {peak >> 20} MiB")
    sys.exit(bool(wrong))


if __name__ == "__main__":
    main()
