//! The facts about the local host that the configuration checks need: its name, its addresses, and name resolution with
//! a timeout. Tests substitute a fake host.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, ToSocketAddrs};
use std::sync::mpsc;
use std::time::{Duration, Instant};

/// Timeout for a batch of lookups whose results are optional.
const LOOKUP_MAX: Duration = Duration::from_secs(1);
/// Timeout for a batch of lookups whose results are required. If the first name server is down, the resolver tries the
/// next one only after five seconds.
const REQUIRED_LOOKUP_MAX: Duration = Duration::from_secs(15);
/// Maximum number of concurrent lookups.
const THREADS_MAX: usize = 64;

/// The default files of the cluster key in corosync and openais.
const KEY_FILES: [&str; 2] = [super::crypto::DEFAULT_KEY_FILE, "/etc/ais/authkey"];

/// This file contains `1` while the kernel is in FIPS mode.
const FIPS_FLAG: &str = "/proc/sys/crypto/fips_enabled";

/// Finds the addresses of a name.
type LookUp = fn(&str) -> io::Result<Vec<IpAddr>>;

/// Facts about a machine.
#[derive(Clone, Debug)]
pub struct Host {
    name: String,
    /// Each address with its netmask, in the kernel's order.
    addresses: Vec<(IpAddr, Option<IpAddr>)>,
    key_files: &'static [&'static str],
    /// The function that resolves a host name. If this is `None`, every lookup fails.
    look_up: Option<LookUp>,
    is_verifying: bool,
    is_fips: bool,
}

fn look_up(name: &str) -> io::Result<Vec<IpAddr>> {
    Ok((name, 0u16).to_socket_addrs()?.map(|address| address.ip()).collect())
}

impl Host {
    /// The local host.
    pub fn this() -> Host {
        let name = nix::unistd::gethostname().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default();
        let addresses = nix::ifaddrs::getifaddrs().map(|list| {
            let address = |storage: nix::sys::socket::SockaddrStorage| {
                let v4 = storage.as_sockaddr_in().map(|address| IpAddr::V4(address.ip()));
                v4.or_else(|| storage.as_sockaddr_in6().map(|address| IpAddr::V6(address.ip())))
            };
            list.filter_map(|interface| Some((address(interface.address?)?, interface.netmask.and_then(address))))
                .collect()
        });
        Host {
            name,
            addresses: addresses.unwrap_or_default(),
            key_files: &KEY_FILES,
            look_up: Some(look_up),
            is_verifying: false,
            is_fips: std::fs::read(FIPS_FLAG).is_ok_and(|flag| flag.starts_with(b"1")),
        }
    }

    /// A fake host with this name and these addresses, and without a resolver.
    #[cfg(test)]
    pub fn fake(name: &str, addresses: &[IpAddr]) -> Host {
        Host {
            name: name.to_owned(),
            addresses: addresses.iter().map(|address| (*address, Some([255, 255, 255, 0].into()))).collect(),
            key_files: &[],
            look_up: None,
            is_verifying: false,
            is_fips: false,
        }
    }

    /// Gives a fake host a resolver.
    #[cfg(test)]
    pub fn with_names(self, look_up: LookUp) -> Host {
        Host { look_up: Some(look_up), ..self }
    }

    /// Enables the extra checks of `evensongd -t`, which reports the unresolved names and missing addresses that a
    /// starting daemon would wait for.
    pub fn verifying(self) -> Host {
        Host { is_verifying: true, ..self }
    }

    /// Whether all names must resolve and the local addresses must exist now.
    pub fn is_verifying(&self) -> bool {
        self.is_verifying
    }

    /// Whether the kernel is in FIPS mode, which allows only validated cryptography.
    pub fn is_fips(&self) -> bool {
        self.is_fips
    }

    /// The host name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Whether `name` is the host name, ignoring case. Domains are compared only if both names have one.
    pub fn is_called(&self, name: &str) -> bool {
        let short = |name: &str| name.split('.').next().unwrap_or_default().to_ascii_lowercase();
        !name.is_empty()
            && name.parse::<IpAddr>().is_err()
            && (self.name.eq_ignore_ascii_case(name)
                || ((!name.contains('.') || !self.name.contains('.')) && short(&self.name) == short(name)))
    }

    /// Whether the host has this address. 127.0.0.1 and ::1 count even while the loopback interface is down.
    pub fn has(&self, address: IpAddr) -> bool {
        address == IpAddr::V4(Ipv4Addr::LOCALHOST)
            || address == IpAddr::V6(Ipv6Addr::LOCALHOST)
            || self.addresses.iter().any(|(own, _)| *own == address)
    }

    /// The host's addresses in the subnet of `network`: `network` itself first if the host has that address, then
    /// primary before secondary ones.
    pub fn addresses_on(&self, network: IpAddr) -> Vec<IpAddr> {
        let on_subnet = |(own, mask): &(IpAddr, Option<IpAddr>)| match (own, mask, network) {
            (IpAddr::V4(own), Some(IpAddr::V4(mask)), IpAddr::V4(network)) => own & mask == network & mask,
            (IpAddr::V6(own), Some(IpAddr::V6(mask)), IpAddr::V6(network)) => own & mask == network & mask,
            _ => false,
        };
        let subnet = self.addresses.iter().copied().filter(on_subnet).map(|(own, _)| own);
        self.has(network).then_some(network).into_iter().chain(subnet).collect()
    }

    /// Returns true if one of the default key files exists. A file whose existence cannot be checked counts as
    /// existing.
    pub fn has_default_key(&self) -> bool {
        self.key_files.iter().any(|path| std::fs::exists(path).unwrap_or(true))
    }

    /// The host's addresses, formatted for a message.
    pub fn address_list(&self) -> String {
        let mut list: Vec<String> = self.addresses.iter().map(|(address, _)| address.to_string()).collect();
        list.sort();
        list.dedup();
        if list.is_empty() {
            return "no address".to_owned();
        }
        list.join(", ")
    }

    /// Resolves names concurrently. Names that do not resolve within `LOOKUP_MAX` are missing from the result.
    pub fn resolve(&self, names: &[String]) -> BTreeMap<String, Vec<IpAddr>> {
        self.resolve_within(LOOKUP_MAX, names, |_| false)
    }

    /// Like `resolve`, but with a longer timeout, for results that the caller cannot do without. Returns early once
    /// `enough` accepts the results so far.
    pub fn resolve_needed(
        &self,
        names: &[String],
        enough: impl Fn(&BTreeMap<String, Vec<IpAddr>>) -> bool,
    ) -> BTreeMap<String, Vec<IpAddr>> {
        self.resolve_within(REQUIRED_LOOKUP_MAX, names, enough)
    }

    fn resolve_within(
        &self,
        timeout: Duration,
        names: &[String],
        enough: impl Fn(&BTreeMap<String, Vec<IpAddr>>) -> bool,
    ) -> BTreeMap<String, Vec<IpAddr>> {
        let mut found = BTreeMap::new();
        let Some(look_up) = self.look_up.filter(|_| !names.is_empty()) else { return found };
        let (sender, receiver) = mpsc::channel();
        for first in 0..names.len().min(THREADS_MAX) {
            let batch: Vec<String> = names[first..].iter().step_by(THREADS_MAX).cloned().collect();
            let sender = sender.clone();
            // A lookup cannot be cancelled. If the receiver has stopped waiting, the thread ends after its current
            // lookup.
            let started = std::thread::Builder::new()
                .name("lookup".to_owned())
                .spawn(move || batch.iter().all(|name| sender.send((name.clone(), look_up(name).ok())).is_ok()));
            if started.is_err() {
                break;
            }
        }
        drop(sender);
        let deadline = Instant::now() + timeout;
        while !enough(&found) {
            let Ok((name, addresses)) = receiver.recv_timeout(deadline.saturating_duration_since(Instant::now()))
            else {
                break;
            };
            if let Some(addresses) = addresses {
                found.insert(name, addresses);
            }
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_compare_with_and_without_domain() {
        let host = Host::fake("Alpha.example.org", &[]);
        for name in ["alpha", "alpha.example.org", "ALPHA"] {
            assert!(host.is_called(name), "{name}");
        }
        for name in ["alpha.other.org", "beta", "", "127.0.0.1"] {
            assert!(!host.is_called(name), "{name}");
        }
    }

    #[test]
    fn loopback_is_always_a_local_address() {
        let host = Host::fake("a", &[]);
        assert!(host.has(IpAddr::V4(Ipv4Addr::LOCALHOST)));
        assert!(!host.has(IpAddr::V4(Ipv4Addr::new(127, 0, 0, 2))));
        assert!(Host::this().resolve(&[]).is_empty());
    }
}
