//! The seccomp filter, which denies the system calls that could bypass Landlock.

use std::collections::BTreeMap;
use std::io;

use seccompiler::{
    BackendError, BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition,
    SeccompFilter, SeccompRule, sock_filter,
};

/// The calls that always fail.
const DENIED: &[i64] = &[
    // Access to other processes and to the kernel's view of them.
    libc::SYS_ptrace,
    libc::SYS_process_vm_readv,
    libc::SYS_process_vm_writev,
    libc::SYS_pidfd_getfd,
    libc::SYS_perf_event_open,
    libc::SYS_bpf,
    // Other routes to a file.
    libc::SYS_mount,
    libc::SYS_umount2,
    libc::SYS_pivot_root,
    libc::SYS_open_tree,
    SYS_OPEN_TREE_ATTR,
    libc::SYS_move_mount,
    libc::SYS_fsopen,
    libc::SYS_fspick,
    libc::SYS_mount_setattr,
    libc::SYS_setns,
    libc::SYS_open_by_handle_at,
    // The keyrings of the node's user.
    libc::SYS_keyctl,
    libc::SYS_add_key,
    libc::SYS_request_key,
    // Operations in a ring don't pass through this filter.
    libc::SYS_io_uring_setup,
];
/// The calls whose first argument is the process or thread that receives a signal.
const SIGNALS: [i64; 6] = [
    libc::SYS_kill,
    libc::SYS_tkill,
    libc::SYS_tgkill,
    libc::SYS_rt_sigqueueinfo,
    libc::SYS_rt_tgsigqueueinfo,
    libc::SYS_pidfd_open,
];
/// The calls that open a file, with the position of their flags.
const OPENS: &[(i64, u8)] = &[
    (libc::SYS_openat, 2),
    #[cfg(target_arch = "x86_64")]
    (libc::SYS_open, 1),
];
/// A call of Linux 6.15, with the same number on all architectures.
const SYS_OPEN_TREE_ATTR: i64 = 467;
/// The address family and protocol of SMC, which falls back to TCP.
const SMC: (i32, i32) = (43, 256);
/// The first number of the x32 ABI, which repeats all calls under other numbers.
const X32: u32 = 0x4000_0000;

/// The parts of the filter that depend on the kernel and the settings.
pub(super) struct Options {
    /// The IDs that can't be the target of a signal.
    pub(super) protected: Vec<i32>,
    /// Whether to deny truncation by path, which Landlock covers only since Linux 6.2.
    pub(super) denies_truncation: bool,
    /// Whether to deny TCP Fast Open, which connects without a check of the port.
    pub(super) denies_fast_open: bool,
}

/// Restricts the calling thread.
pub(super) fn enforce(options: &Options) -> io::Result<()> {
    let program = compile(options).map_err(io::Error::other)?;
    seccompiler::apply_filter(&program).map_err(io::Error::other)
}

fn compile(options: &Options) -> Result<BpfProgram, BackendError> {
    use SeccompCmpOp::{Eq, MaskedEq, Ne};
    let bits = |value: i32| u64::from(value.cast_unsigned());
    let int = |at, is, value| SeccompCondition::new(at, SeccompCmpArgLen::Dword, is, bits(value));
    // A call without rules is always denied. Otherwise, it is denied if any rule matches.
    let mut calls: BTreeMap<_, _> = DENIED.iter().map(|call| (*call, Vec::new())).collect();
    let mut deny = |call, conditions| {
        SeccompRule::new(conditions).map(|rule| calls.entry(call).or_default().push(rule))
    };
    // A CPU time limit on another process would kill it.
    let sets_limit = SeccompCondition::new(2, SeccompCmpArgLen::Qword, Ne, 0)?;
    deny(libc::SYS_prlimit64, vec![int(0, Ne, 0)?, sets_limit])?;
    for (call, id) in SIGNALS.iter().flat_map(|it| options.protected.iter().map(|id| (*it, *id))) {
        deny(call, vec![int(0, Eq, id)?])?;
    }
    // These protocols reach TCP ports, but neither Landlock nor the node sees them as TCP.
    deny(libc::SYS_socket, vec![int(0, Eq, SMC.0)?])?;
    for family in [libc::AF_INET, libc::AF_INET6] {
        for protocol in [libc::IPPROTO_MPTCP, SMC.1] {
            deny(libc::SYS_socket, vec![int(0, Eq, family)?, int(2, Eq, protocol)?])?;
        }
    }
    if options.denies_fast_open {
        for (call, at) in [(libc::SYS_sendto, 3), (libc::SYS_sendmsg, 2), (libc::SYS_sendmmsg, 3)] {
            deny(call, vec![int(at, MaskedEq(bits(libc::MSG_FASTOPEN)), libc::MSG_FASTOPEN)?])?;
        }
    }
    if options.denies_truncation {
        // O_TRUNC also truncates a file that is not opened for writing.
        for mode in [libc::O_RDONLY, libc::O_ACCMODE] {
            for (call, at) in OPENS {
                let mask = MaskedEq(bits(libc::O_ACCMODE | libc::O_TRUNC));
                deny(*call, vec![int(*at, mask, mode | libc::O_TRUNC)?])?;
            }
        }
        calls.extend([libc::SYS_truncate, libc::SYS_openat2].map(|call| (call, Vec::new())));
    }
    let denied = SeccompAction::Errno(libc::EPERM.cast_unsigned());
    let architecture = std::env::consts::ARCH.try_into()?;
    let filter = SeccompFilter::new(calls, SeccompAction::Allow, denied.clone(), architecture)?;
    Ok(deny_x32(denied).into_iter().chain(BpfProgram::try_from(filter)?).collect())
}

/// Instructions that deny a range of calls, which seccompiler can't express.
fn deny_x32(denied: SeccompAction) -> [sock_filter; 3] {
    let instruction = |code: u32, jf, k| sock_filter { code: code as u16, jt: 0, jf, k };
    [
        instruction(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, 0, 0),
        instruction(libc::BPF_JMP | libc::BPF_JGE | libc::BPF_K, 1, X32),
        instruction(libc::BPF_RET | libc::BPF_K, 0, denied.into()),
    ]
}

#[cfg(test)]
mod tests {
    use rustix::fs::{Mode, OFlags};
    use rustix::io::Errno;

    use super::*;

    #[test]
    fn truncation_without_write_access_is_denied_for_older_kernels() {
        for denies_truncation in [false, true] {
            let check = move || {
                let file = tempfile::NamedTempFile::new().expect("a file");
                let protected = Vec::new();
                enforce(&Options { protected, denies_truncation, denies_fast_open: false })
                    .expect("a filter");
                let open = |mode| rustix::fs::open(file.path(), mode, Mode::empty()).err();
                let expected = denies_truncation.then_some(Errno::PERM);
                assert_eq!(open(OFlags::RDONLY | OFlags::TRUNC), expected);
                assert_eq!(open(OFlags::WRONLY | OFlags::TRUNC), None);
                assert_eq!(open(OFlags::RDONLY), None);
            };
            std::thread::spawn(check).join().expect("the checks pass");
        }
    }
}
