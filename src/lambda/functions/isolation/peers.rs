//! Identifies the local process at the other end of a TCP connection.
//!
//! Landlock can deny a port only by allowing the 65,535 others, which takes over 100 ms for each
//! process. So the listeners check their callers instead, once per connection.

use std::fs;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rustix::net::{AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType, netlink};

use crate::procfs;

/// The netlink message that queries and describes a socket. See sock_diag(7).
const SOCK_DIAG_BY_FAMILY: u16 = 20;
/// Length of a query: `nlmsghdr` and `inet_diag_req_v2`.
const QUERY_LENGTH: u32 = 72;
/// Offsets in a response of `nlmsg_type`, `idiag_state`, `idiag_uid` and `idiag_inode`.
const OFFSETS: (usize, usize, usize, usize) = (4, 17, 80, 84);
/// The state of a listening socket, which the kernel returns if no connection matches.
const LISTENING: u8 = 10;
/// Number of searches for a socket's owner. `/proc` can omit a process while another one exits.
const ATTEMPTS: u32 = 4;
/// Delay between those searches.
const RETRY_DELAY: Duration = Duration::from_millis(5);

/// A socket of this host.
struct Socket {
    uid: u32,
    inode: u32,
}

/// Whether a process has a socket open.
#[derive(PartialEq)]
enum Holds {
    Yes,
    No,
    /// The process belongs to the socket's user, but the node may not inspect it.
    Possibly,
}

/// Returns `true` if one of this node's functions opened the connection from `peer` to `local`.
/// This function blocks while it reads `/proc`.
pub fn is_from_function(local: SocketAddr, peer: SocketAddr) -> bool {
    let Ok(Some(socket)) = find(local, peer) else { return false };
    // Another node on this host may run as the same user as this one.
    let has_other_user = socket.uid != rustix::process::geteuid().as_raw();
    procfs::descendants(std::process::id()).into_iter().any(|pid| match holds(pid, &socket) {
        Holds::Yes => true,
        Holds::No => false,
        Holds::Possibly => has_other_user,
    })
}

/// The processes that may connect to one Runtime API: the descendants of the environment's
/// supervisors. The default admits every process.
#[derive(Clone, Default)]
pub(crate) struct Callers(Option<Arc<Mutex<Vec<u32>>>>);

impl Callers {
    /// Admits no process until a supervisor is added.
    pub(super) fn checked() -> Self {
        Self(Some(Arc::default()))
    }

    /// Admits the descendants of a supervisor.
    pub(crate) fn add(&self, supervisor: u32) {
        self.0.iter().for_each(|supervisors| supervisors.lock().push(supervisor));
    }

    /// Returns `true` if an admitted process has the other end of a connection open.
    pub(crate) async fn admit(&self, stream: &tokio::net::TcpStream) -> bool {
        let Some(supervisors) = &self.0 else { return true };
        let (Ok(local), Ok(peer)) = (stream.local_addr(), stream.peer_addr()) else { return false };
        for _ in 0..ATTEMPTS {
            if let Ok(Some(socket)) = find(local, peer) {
                let supervisors = supervisors.lock().clone();
                let mut processes = supervisors.into_iter().flat_map(procfs::descendants);
                if processes.any(|pid| holds(pid, &socket) != Holds::No) {
                    return true;
                }
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
        false
    }
}

/// Returns `true` if the kernel reports the owners of sockets and the children of processes.
pub(super) fn is_supported() -> bool {
    let check = || -> io::Result<bool> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let stream = TcpStream::connect(listener.local_addr()?)?;
        fs::metadata("/proc/thread-self/children")?;
        let socket = find(stream.peer_addr()?, stream.local_addr()?)?;
        Ok(socket.is_some_and(|socket| holds(std::process::id(), &socket) == Holds::Yes))
    };
    check().unwrap_or(false)
}

/// Finds the socket at `peer` that is connected to `local`, unless it is closed or on another host.
fn find(local: SocketAddr, peer: SocketAddr) -> io::Result<Option<Socket>> {
    let family = if peer.ip().to_canonical().is_ipv4() { libc::AF_INET } else { libc::AF_INET6 };
    let address = |address: SocketAddr| match address.ip().to_canonical() {
        IpAddr::V4(ip) => (u128::from(ip.to_bits()) << 96).to_be_bytes(),
        IpAddr::V6(ip) => ip.octets(),
    };
    let query = [
        &QUERY_LENGTH.to_ne_bytes()[..],
        &SOCK_DIAG_BY_FAMILY.to_ne_bytes(),
        &(libc::NLM_F_REQUEST as u16).to_ne_bytes(),
        // Sequence number and sender.
        &[0; 8],
        &[family as u8, libc::IPPROTO_TCP as u8, 0, 0],
        // All states.
        &[0xff; 4],
        &peer.port().to_be_bytes(),
        &local.port().to_be_bytes(),
        &address(peer),
        &address(local),
        // No interface and no cookie.
        &[0; 4],
        &[0xff; 8],
    ];
    let (family, protocol) = (AddressFamily::NETLINK, Some(netlink::SOCK_DIAG));
    let kernel = rustix::net::socket_with(family, SocketType::RAW, SocketFlags::CLOEXEC, protocol)?;
    rustix::net::send(&kernel, &query.concat(), SendFlags::empty())?;
    // The kernel responds before `send` returns.
    let mut response = [0; 128];
    rustix::net::recv(&kernel, &mut response, RecvFlags::DONTWAIT)?;
    let number = |at: usize| u32::from_ne_bytes(std::array::from_fn(|byte| response[at + byte]));
    let (kind, state, uid, inode) = OFFSETS;
    let is_connection = response[kind..].starts_with(&SOCK_DIAG_BY_FAMILY.to_ne_bytes())
        && response[state] != LISTENING
        && number(inode) != 0;
    Ok(is_connection.then(|| Socket { uid: number(uid), inode: number(inode) }))
}

fn holds(pid: u32, socket: &Socket) -> Holds {
    let name = format!("socket:[{}]", socket.inode);
    let search = || {
        for entry in fs::read_dir(format!("/proc/{pid}/fd"))?.flatten() {
            match fs::read_link(entry.path()) {
                Ok(target) if target.as_os_str() == name.as_str() => return Ok(true),
                Err(error) if error.kind() == io::ErrorKind::PermissionDenied => return Err(error),
                _ => {}
            }
        }
        Ok(false)
    };
    match search() {
        Ok(true) => Holds::Yes,
        Err(_) if procfs::running_user(pid) == Some(socket.uid) => Holds::Possibly,
        _ => Holds::No,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_process_that_holds_a_connection_is_found() {
        assert!(is_supported());
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a listener");
        let local = listener.local_addr().expect("an address");
        let stream = TcpStream::connect(local).expect("a connection");
        let peer = stream.local_addr().expect("an address");
        let remote = SocketAddr::from(([192, 0, 2, 1], local.port()));
        assert!(find(local, remote).expect("a response").is_none());
        let socket = find(local, peer).expect("a response").expect("a socket");
        let mut command = std::process::Command::new("sleep");
        let mut child =
            command.arg("60").stdin(std::os::fd::OwnedFd::from(stream)).spawn().expect("a process");
        assert!(holds(child.id(), &socket) == Holds::Yes);
        child.kill().expect("a signal");
        child.wait().expect("an exit");
        assert!(holds(child.id(), &socket) == Holds::No);
    }
}
