//! `evensong metrics`: the Prometheus exporter.

mod collector;
mod exposition;
mod server;

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use evensong_command::{print, Failure};

use collector::Collector;

const DEFAULT_PORT: u16 = 9405;

/// Options of the subcommand.
#[derive(clap::Args)]
pub struct Options {
    /// Serve /metrics over HTTP on PORT, IP or IP:PORT [default: 127.0.0.1:9405]
    #[arg(long, value_name = "ADDRESS", num_args = 0..=1, default_missing_value = "127.0.0.1", value_parser = address)]
    listen: Option<SocketAddr>,
    /// Report the daemon as down if it does not respond within this time
    #[arg(long, value_name = "SECONDS", default_value = "2", value_parser = crate::seconds)]
    timeout: Duration,
}

fn address(text: &str) -> Result<SocketAddr, &'static str> {
    text.parse()
        .or_else(|_| text.parse::<IpAddr>().map(|ip| (ip, DEFAULT_PORT).into()))
        .or_else(|_| text.parse::<u16>().map(|port| (Ipv4Addr::LOCALHOST, port).into()))
        .map_err(|_| "expected a port, an IP address or both, as in 9405, 192.0.2.1 or [::1]:9405")
}

/// Prints the metrics once, or serves them until the process is terminated.
pub fn run(options: &Options) -> Result<(), Failure> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().max_blocking_threads(1).build();
    let runtime = runtime.map_err(|error| Failure::new(format!("Cannot start the exporter: {error}")))?;
    let collector = Collector::new(options.timeout);
    let result = match options.listen {
        Some(address) => runtime.block_on(server::serve(address, collector)),
        None => {
            let scrape = runtime.block_on(collector.scrape());
            print(&scrape.text);
            scrape.failure.map_or(Ok(()), Err)
        }
    };
    // A query may still be blocked on a frozen daemon, and dropping the runtime would wait for it to return.
    runtime.shutdown_background();
    result
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_exporter_listens_on_loopback_unless_an_ip_address_is_given() {
        for (text, expected) in [("80", "127.0.0.1:80"), ("::", "[::]:9405"), ("192.0.2.1:81", "192.0.2.1:81")] {
            assert_eq!(address(text).map(|address| address.to_string()).as_deref(), Ok(expected));
        }
        for text in ["", ":9405", "65536", "node1:9405"] {
            assert!(address(text).is_err(), "{text}");
        }
    }
}
