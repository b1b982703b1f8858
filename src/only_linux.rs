//! A build script that stops the build for any system but Linux. The node needs `splice`, Landlock
//! and seccomp, whose crates would fail much later, with errors that do not name the cause.

#![allow(clippy::print_stdout, reason = "Cargo reads a build script's output")]

fn main() {
    println!("cargo::rerun-if-env-changed=CARGO_CFG_TARGET_OS");
    let system = std::env::var("CARGO_CFG_TARGET_OS").unwrap_or_default();
    if system != "linux" {
        println!(
            "cargo::error=Turnpike builds only for Linux, not for {system}. To build and run it in \
             a container, see docs/install.md#on-macos-and-windows"
        );
    }
}
