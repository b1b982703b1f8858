//! Programs written against releases of this crate still compile and run.

use std::process::Command;

#[test]
fn the_program_of_release_e5a54ed_runs() {
    // An example of this package, which Cargo builds into the profile's folder.
    let test = std::env::current_exe().expect("the test's own path");
    let mut places = test.ancestors().map(|folder| folder.join("examples/released_e5a54ed"));
    let program = places.find(|it| it.exists()).expect("`cargo build --examples` makes it");
    let data = tempfile::tempdir().expect("a directory");
    let output = Command::new(&program).arg(data.path()).output().expect("the example runs");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{}: {errors}", output.status);
    assert_eq!(String::from_utf8_lossy(&output.stdout), "all as it was\n");
}
