//! The node's ports: whether they are free, or who has them; and how many connections it can have.

use std::fs;
use std::io::ErrorKind;
use std::net::{SocketAddr, TcpListener};

use rustix::process::{Resource, getrlimit};

use super::Finding;
use turnpike_node::Config;

/// A socket that listens, in `/proc/net/tcp`.
const LISTENS: &str = "0A";
/// Files that a node needs beside those of its WebSocket connections.
const OTHER_FILES: u64 = 1024;

/// `is_running` says that a node runs with these settings, and so has its ports.
pub(super) fn check(config: &Config, is_running: bool) -> Vec<Finding> {
    let ports = [
        ("gateway", Some(config.gateway)),
        ("admin", Some(config.admin)),
        ("metrics", Some(config.metrics)),
        ("cluster", Some(config.cluster)),
        ("edge", config.edge),
        ("tls-gateway", config.tls.as_ref().and_then(|tls| tls.gateway)),
        ("tls-admin", config.tls.as_ref().and_then(|tls| tls.admin)),
        ("tls-metrics", config.tls.as_ref().and_then(|tls| tls.metrics)),
    ];
    let ports = ports.into_iter().filter_map(|(flag, address)| Some((flag, address?)));
    ports.map(|(flag, address)| port(flag, address, is_running)).collect()
}

fn port(flag: &str, address: SocketAddr, is_running: bool) -> Finding {
    let check = format!("port of --{flag}");
    let other = format!("stop that process, or choose another address with --{flag}");
    match TcpListener::bind(address) {
        Ok(_) => Finding::ok(check, format!("{address} is free")),
        Err(error) if error.kind() == ErrorKind::AddrInUse => match holder(address.port()) {
            Some((process, name)) if is_running && name == "turnpike" => {
                Finding::ok(check, format!("{address} is in use by this node (process {process})"))
            }
            Some((process, name)) => Finding::error(
                check,
                format!("{address} is in use by {name} (process {process})"),
                other,
            ),
            None if is_running => {
                Finding::ok(check, format!("{address} is in use, presumably by the running node"))
            }
            None => Finding::error(check, format!("{address} is in use by another process"), other),
        },
        Err(error) if error.kind() == ErrorKind::PermissionDenied => Finding::error(
            check,
            format!("not permitted to listen on {address}: {error}"),
            "choose a port of 1024 or higher, or give the node CAP_NET_BIND_SERVICE",
        ),
        Err(error) => Finding::error(
            check,
            format!("can't listen on {address}: {error}"),
            format!("set --{flag} to an address of this host"),
        ),
    }
}

/// The process that listens on a port, and its name, as far as Linux tells this user.
fn holder(port: u16) -> Option<(u32, String)> {
    let tables = ["/proc/net/tcp", "/proc/net/tcp6"].map(fs::read_to_string);
    let socket = tables.into_iter().flatten().find_map(|table| socket_of(&table, port))?;
    let processes = fs::read_dir("/proc").ok()?.flatten();
    let process = processes
        .filter_map(|entry| entry.file_name().to_str()?.parse::<u32>().ok())
        .find(|process| {
            let files = fs::read_dir(format!("/proc/{process}/fd")).into_iter().flatten().flatten();
            let mut files = files.filter_map(|file| fs::read_link(file.path()).ok());
            files.any(|file| file.to_str() == Some(&socket))
        })?;
    let name = fs::read_to_string(format!("/proc/{process}/comm")).ok()?;
    Some((process, name.trim().to_owned()))
}

/// The socket that listens on a port, as links of open files name it.
fn socket_of(table: &str, port: u16) -> Option<String> {
    let port = format!(":{port:04X}");
    table.lines().skip(1).find_map(|line| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        let listens = fields.get(1)?.ends_with(&port) && *fields.get(3)? == LISTENS;
        listens.then(|| format!("socket:[{}]", fields.get(9).unwrap_or(&"")))
    })
}

/// Whether the node can have as many connections as its settings allow.
pub(super) fn open_files(config: &Config) -> Finding {
    const CHECK: &str = "open files";
    let wanted = (config.connections.connections as u64).saturating_add(OTHER_FILES);
    match getrlimit(Resource::Nofile).maximum {
        Some(maximum) if maximum < wanted => Finding::warning(
            CHECK,
            format!(
                "the limit is {maximum}, but --websocket-connections {} needs {wanted}",
                config.connections.connections
            ),
            "raise the limit (LimitNOFILE= in the systemd unit, or `ulimit -Hn` in the shell), or \
             allow fewer connections",
        ),
        Some(maximum) => Finding::ok(CHECK, format!("the limit is {maximum}")),
        None => Finding::ok(CHECK, "there is no limit"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_socket_of_a_port_is_the_one_that_listens() {
        let table = "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
   0: 0100007F:1F90 0100007F:9999 01 00000000:00000000 00:00000000 00000000     0        0 11 1
   1: 0100007F:1F90 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 12 1
   2: 0100007F:2328 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 13 1";
        for (port, socket) in [(8080, Some("socket:[12]")), (9000, Some("socket:[13]")), (1, None)]
        {
            assert_eq!(socket_of(table, port).as_deref(), socket, "{port}");
        }
    }
}
