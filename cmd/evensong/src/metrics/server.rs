//! The exporter's HTTP server. Connections are limited in number, lifetime and buffer size.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::Arc;
use std::time::Duration;

use evensong_command::{complain, print, Failure};
use hyper::body::Incoming;
use hyper::header::{HeaderValue, ALLOW, CONTENT_TYPE};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{yield_now, JoinHandle};
use tokio::time::{sleep, timeout};

use super::collector::Collector;

const CONNECTIONS_MAX: usize = 64;
const REQUEST_BYTES_MAX: usize = 16 * 1024;
/// Time for a client to send its request and read the response.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(10);
const ACCEPT_RETRY: Duration = Duration::from_millis(10);
const TEXT_FORMAT: &str = "text/plain; version=0.0.4; charset=utf-8";

/// Serves scrapes. Returns only if the address cannot be bound.
pub async fn serve(address: SocketAddr, collector: Collector) -> Result<(), Failure> {
    let failed = |error| Failure::new(format!("Cannot listen on {address}: {error}. Give --listen another address"));
    let listener = TcpListener::bind(address).await.map_err(failed)?;
    print(&format!("Serving http://{}/metrics\n", listener.local_addr().map_err(failed)?));
    let exporter = Arc::new(Exporter { collector, down: AtomicBool::new(false) });
    let mut connections = VecDeque::<Connection>::new();
    loop {
        let accepted = listener.accept().await;
        connections.retain(|connection| !connection.task.is_finished());
        // At the limit, evict an old connection, because refusing the new one would let idle clients lock out scrapes.
        // Do the same after a failed accept, which usually means that descriptors have run out.
        if accepted.is_err() || connections.len() >= CONNECTIONS_MAX {
            let oldest_idle = connections.iter().position(|connection| !connection.scraping.load(Relaxed));
            if let Some(evicted) = connections.remove(oldest_idle.unwrap_or(0)) {
                evicted.task.abort();
            }
        }
        match accepted {
            Ok((stream, _)) => connections.push_back(Connection::spawn(stream, Arc::clone(&exporter))),
            Err(_) => sleep(ACCEPT_RETRY).await,
        }
        // Lets the new connection read its request before a burst of others can evict it.
        yield_now().await;
    }
}

/// A connection, which carries one request.
struct Connection {
    task: JoinHandle<()>,
    /// Whether the connection is waiting for the daemon rather than for its HTTP client.
    scraping: Arc<AtomicBool>,
}

impl Connection {
    fn spawn(stream: TcpStream, exporter: Arc<Exporter>) -> Connection {
        let scraping = Arc::new(AtomicBool::new(false));
        let flag = Arc::clone(&scraping);
        let task = tokio::spawn(async move {
            let service = service_fn(|request| async {
                flag.store(true, Relaxed);
                let response = exporter.respond(request).await;
                flag.store(false, Relaxed);
                Ok::<_, Infallible>(response)
            });
            let mut http = http1::Builder::new();
            http.keep_alive(false).half_close(true).max_buf_size(REQUEST_BYTES_MAX);
            let lifetime = CLIENT_TIMEOUT + exporter.collector.time_limit();
            // Errors and timeouts are not logged, because clients could fill the log.
            let _client_error = timeout(lifetime, http.serve_connection(TokioIo::new(stream), service)).await;
        });
        Connection { task, scraping }
    }
}

struct Exporter {
    collector: Collector,
    /// Whether the last scrape failed. Only changes are logged.
    down: AtomicBool,
}

impl Exporter {
    async fn respond(&self, request: Request<Incoming>) -> Response<String> {
        let (status, body) = match (request.method(), request.uri().path()) {
            (&Method::GET | &Method::HEAD, "/metrics") => (StatusCode::OK, self.scrape().await),
            (_, "/metrics") => (StatusCode::METHOD_NOT_ALLOWED, "Use GET\n".to_owned()),
            _ => (StatusCode::NOT_FOUND, "The metrics are at /metrics\n".to_owned()),
        };
        let mut response = Response::new(body);
        *response.status_mut() = status;
        response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(TEXT_FORMAT));
        response.headers_mut().insert(ALLOW, HeaderValue::from_static("GET, HEAD"));
        response
    }

    async fn scrape(&self) -> String {
        let scrape = self.collector.scrape().await;
        match (self.down.swap(scrape.failure.is_some(), Relaxed), &scrape.failure) {
            (false, Some(failure)) => complain(&failure.text),
            (true, None) => complain("The daemon is responding again"),
            _ => {}
        }
        scrape.text.to_string()
    }
}
