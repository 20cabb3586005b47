//! Detects a daemon that already runs as this node under another pid file, by looking for that daemon's UDP socket.
//!
//! A second daemon could not reach the ring, and would serve clients as a single-node ring with the live node's id.
//! Only a socket on the node's exact address counts, because cluster daemons bind that. If a wildcard socket has the
//! port, the daemon starts and its transport retries the bind.

use std::fs;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use crate::config::Host;
use crate::error::Error;
use crate::net::NetConfig;

/// How long to wait for a bound socket to disappear. A daemon that was just killed may release its pid file before its
/// sockets.
const EXIT_GRACE: Duration = Duration::from_millis(300);

/// Fails if a socket is bound to this node's address and port.
pub fn check_endpoint(config: &NetConfig) -> Result<(), Error> {
    // Usually no socket has the port, and then the node's name need not be resolved.
    if !udp_sockets().iter().any(|(address, _)| address.port() == config.port) {
        return Ok(());
    }
    let resolve =
        || config.ip_version.choose(Host::this().resolve(std::slice::from_ref(&config.own)).get(&config.own)?);
    let literal = config.own.split('%').next().and_then(|address| address.parse().ok());
    let Some(own) = literal.or_else(resolve) else { return Ok(()) };
    let bound = || udp_sockets().into_iter().find(|(address, _)| *address == SocketAddr::new(own, config.port));
    if bound().is_some() {
        std::thread::sleep(EXIT_GRACE);
    }
    bound().map_or(Ok(()), |(address, inode)| Err(Error::EndpointInUse { pid: owner(inode), address }))
}

/// The local address and inode of each UDP socket in this network namespace.
fn udp_sockets() -> Vec<(SocketAddr, u64)> {
    let tables = ["/proc/net/udp", "/proc/net/udp6"].map(|path| fs::read_to_string(path).unwrap_or_default());
    tables.iter().flat_map(|table| table.lines()).filter_map(parse_row).collect()
}

fn parse_row(row: &str) -> Option<(SocketAddr, u64)> {
    let columns: Vec<&str> = row.split_whitespace().collect();
    let (address, port) = columns.get(1)?.split_once(':')?;
    // The kernel prints addresses as 32-bit words in host byte order.
    let word = |at| u32::from_str_radix(address.get(at..at + 8)?, 16).ok().map(u32::to_ne_bytes);
    let bytes = (0..address.len()).step_by(8).map(word).collect::<Option<Vec<_>>>()?.concat();
    let address = match bytes.first_chunk::<16>() {
        Some(v6) => IpAddr::from(*v6),
        None => IpAddr::from(*bytes.first_chunk::<4>()?),
    };
    Some((SocketAddr::new(address, u16::from_str_radix(port, 16).ok()?), columns.get(9)?.parse().ok()?))
}

/// The process that has the socket open, if it is visible.
fn owner(inode: u64) -> Option<i32> {
    let socket = PathBuf::from(format!("socket:[{inode}]"));
    fs::read_dir("/proc").ok()?.flatten().find_map(|process| {
        let pid = process.file_name().to_str()?.parse().ok()?;
        let mut descriptors = fs::read_dir(process.path().join("fd")).ok()?.flatten();
        descriptors.any(|fd| fs::read_link(fd.path()).is_ok_and(|target| target == socket)).then_some(pid)
    })
}
