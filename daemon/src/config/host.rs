//! The facts about the local host that the configuration checks need: its name, its addresses, and name resolution with
//! a timeout. Tests substitute a fake host.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::time::Duration;

use nix::errno::Errno;

use super::lookup::{self, LookUp, Lookups};

/// The key file unless `keyfile` or `key` is set.
pub const DEFAULT_KEY_FILE: &str = "/etc/corosync/authkey";
/// Timeout for a batch of lookups whose results are optional.
const LOOKUP_MAX: Duration = Duration::from_secs(1);
/// Timeout for a batch of lookups whose results are required. If the first name server is down, the resolver tries the
/// next one only after five seconds.
const REQUIRED_LOOKUP_MAX: Duration = Duration::from_secs(15);

/// The default files of the cluster key in corosync and openais.
const KEY_FILES: [&str; 2] = [DEFAULT_KEY_FILE, "/etc/ais/authkey"];

/// This file contains `1` while the kernel is in FIPS mode.
const FIPS_FLAG: &str = "/proc/sys/crypto/fips_enabled";

/// Facts about a machine.
#[derive(Clone, Debug)]
pub struct Host {
    name: String,
    /// Each address with its netmask, in the kernel's order.
    addresses: Vec<(IpAddr, Option<IpAddr>)>,
    /// The error, if the interfaces could not be listed. `addresses` is then empty.
    listing_error: Option<Errno>,
    key_files: &'static [&'static str],
    look_up: LookUp,
    is_verifying: bool,
    is_fips: bool,
}

impl Host {
    /// The local host.
    pub fn this() -> Host {
        // This call fails only for a buffer that is too small, and nix passes one of the maximum size.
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
            listing_error: addresses.as_ref().err().copied(),
            addresses: addresses.unwrap_or_default(),
            key_files: &KEY_FILES,
            look_up: lookup::system,
            is_verifying: false,
            // A kernel without FIPS support has no such file. Any other error costs only a warning.
            is_fips: std::fs::read(FIPS_FLAG).is_ok_and(|flag| flag.starts_with(b"1")),
        }
    }

    /// A fake host with this name and these addresses, and without a resolver.
    #[cfg(test)]
    pub fn fake(name: &str, addresses: &[IpAddr]) -> Host {
        Host {
            name: name.to_owned(),
            addresses: addresses.iter().map(|address| (*address, Some([255, 255, 255, 0].into()))).collect(),
            listing_error: None,
            key_files: &[],
            look_up: |_| Err(std::io::ErrorKind::NotFound.into()),
            is_verifying: false,
            is_fips: false,
        }
    }

    /// Gives a fake host a resolver.
    #[cfg(test)]
    pub fn with_names(self, look_up: LookUp) -> Host {
        Host { look_up, ..self }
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
        if let Some(errno) = self.listing_error {
            return format!("no known address (cannot list the interfaces: {})", std::io::Error::from(errno));
        }
        let mut list: Vec<String> = self.addresses.iter().map(|(address, _)| address.to_string()).collect();
        list.sort();
        list.dedup();
        if list.is_empty() {
            return "no address".to_owned();
        }
        list.join(", ")
    }

    /// Resolves names concurrently, and waits at most `LOOKUP_MAX`.
    pub fn resolve(&self, names: &[String]) -> Lookups {
        Lookups::run(self.look_up, names, LOOKUP_MAX, |_| false)
    }

    /// Like `resolve`, but with a longer timeout, for results that the caller cannot do without. Returns early once
    /// `enough` accepts the results so far.
    pub fn resolve_needed(&self, names: &[String], enough: impl Fn(&Lookups) -> bool) -> Lookups {
        Lookups::run(self.look_up, names, REQUIRED_LOOKUP_MAX, enough)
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
        assert_eq!(Host::this().resolve(&[]).addresses().count(), 0);
    }
}
