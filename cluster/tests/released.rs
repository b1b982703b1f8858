//! Programs written against releases of this crate still compile and run.

use std::process::Command;

#[test]
fn the_program_of_release_e5a54ed_runs() {
    // An example of this package: cargo builds it for `cargo test`, into the folder beside this
    // test's own.
    let test = std::env::current_exe().expect("the test's own path");
    let target = test.parent().and_then(|deps| deps.parent()).expect("the target folder");
    let program = target.join("examples").join("released_e5a54ed");
    let data = tempfile::tempdir().expect("a directory");
    let output = Command::new(&program).arg(data.path()).output().unwrap_or_else(|error| {
        panic!("{}: {error}; `cargo build --examples` makes it", program.display())
    });
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{}: {errors}", output.status);
    assert_eq!(String::from_utf8_lossy(&output.stdout), "all as it was\n");
}
