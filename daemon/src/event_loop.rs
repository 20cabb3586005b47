//! The main event loop. It owns all protocol state, and connects the node (the protocol core, which does no I/O) to
//! clients, the network, timers and signals.
//!
//! A client is *active* while the loop polls its request queue directly; an inactive client must wake the loop through
//! its descriptor. Each iteration serves a bounded number of requests from every active client, processes the frames
//! from other nodes, and then publishes the delivered events with at most one wake-up per client. Without work, the
//! loop first spins briefly, for a time that adapts to how soon recent requests arrived. It then deactivates the
//! clients and sleeps in epoll until a client, a frame, a signal or a timer wakes it.
//!
//! The submodules hold parts of the loop: `network` handles frames and transport events, `arrivals` new clients,
//! `leaving` disconnected clients, `drain` the queued messages at a stop, `tasks` background tasks, `delays` scheduling
//! pauses, `state` the statistics dump, and `sentinel` the child process that reports a crash or stall to the others.

mod arrivals;
mod clock;
mod delays;
mod drain;
mod duty_cycle;
mod iteration;
mod leaving;
mod neighbour;
mod network;
mod outputs;
mod run_dir;
mod sentinel;
mod state;
mod tasks;
mod throttle;

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use evensong_core::config::Inherited;
use evensong_core::input::Input;
use evensong_core::map::Map;
use evensong_core::node::Node;
use evensong_core::output::LogLevel;
use evensong_core::submit::Wait;
use evensong_proto::ids::ClientId;
use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags};
use nix::sys::signal::Signal;
use nix::sys::signalfd::SignalFd;

use self::clock::Clock;
use self::delays::Delays;
use self::duty_cycle::DutyCycle;
use self::leaving::Leaving;
use self::neighbour::Neighbour;
use self::outputs::Outputs;
use self::tasks::ReloadState;
use self::throttle::Throttle;
use crate::config::Source;
use crate::effects::{Effects, Stop};
use crate::failures::{self, Operation};
use crate::health::Guarded;
use crate::history::{event, Record};
use crate::ipc::{Acceptor, Listener, Liveness, Load, Now, Requests, Server, Submitted};
use crate::log;
use crate::net::Transport;
use crate::process::RunDir;
use crate::sentinel::Sentinel;
use crate::sys::scheduling::{cpu_time, is_real_time};
use crate::sys::wait::epoll_wait;
use crate::tasks::Tasks;
use crate::watchdog::Watchdog;
use network::Network;

/// Most iterations ("turns") between two polls of the descriptors while the loop is busy.
const TURNS_PER_POLL: u32 = 64;
/// Longest time between two such polls. On a host that is starved of CPU, `TURNS_PER_POLL` iterations can take seconds,
/// during which the transport's timers would not run.
const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// Iterations without a request after which a client is deactivated.
const IDLE_TURNS: u32 = 512;
/// Longest sleep while a request waits for a slow reader, for service synchronization or for the token.
const RETRY: Duration = Duration::from_millis(25);
/// Longest sleep while clients are sending and another node has the token. The clients stay active during this sleep,
/// so they send no wake-ups. None is needed: their messages cannot leave before the token arrives, and it usually
/// arrives within this time. A wake-up for each message would cost both sides more than the message.
const TOKEN_SOON: Duration = Duration::from_micros(500);
/// Longest sleep while frames wait for the ring sequence number to be stored.
const STORE_POLL: Duration = Duration::from_millis(1);
/// The pause of an idle loop after a failed system call has left a descriptor ready. The loop would otherwise spin, at
/// real-time priority.
const FAILURE_PAUSE: Duration = Duration::from_millis(5);
/// Most connections that one poll closes.
const CLOSES_MAX: u64 = 8;
/// Time for serving clients before the network and the timers get their turn, however many clients there are.
const SERVE_BUDGET: Duration = Duration::from_millis(5);
/// Most events taken from one epoll call.
const EVENTS_MAX: usize = 64;
/// How often a spinning loop polls its descriptors.
const SPIN_POLL: Duration = Duration::from_micros(2);
/// Least time between two polls of the request queue of a client that sends without a pause. Each poll takes the
/// queue's cache lines away from the client's CPU.
const STREAM_POLL: Duration = Duration::from_micros(2);
/// Lower limit of the adaptive time for which the loop spins for the next request.
const SPIN_MIN: Duration = Duration::from_micros(1);

/// How long a shutdown waits for the services' leave messages to be delivered. The wait needs a limit because the ring
/// may be broken.
const LEAVE_MAX: Duration = Duration::from_secs(2);
/// This and the following constants are epoll keys, unrelated to the Totem token.
const TOKEN_LISTENER: u64 = 0;
const TOKEN_SIGNALS: u64 = 1;
const TOKEN_NET: u64 = 2;
const TOKEN_TASKS: u64 = 3;
const TOKEN_SENTINEL: u64 = 4;
const TOKEN_CLOCK: u64 = 5;
const TOKEN_RUN_DIR: u64 = 6;
/// A client's key is this bit combined with its id.
const TOKEN_CLIENT: u64 = 1 << 32;

/// Services of the daemon process that the loop uses: logging, persistent state and the sentinel.
pub trait Environment {
    /// Writes one line to the log.
    fn log(&mut self, level: LogLevel, subsystem: &'static str, text: &str);
    /// Reports that the daemon is ready for clients.
    fn ready(&mut self) -> io::Result<()>;
    /// Starts the sentinel process of this node.
    fn start_sentinel(&mut self, node: u32) -> io::Result<Sentinel>;
    /// Starts to store a ring sequence number.
    fn store_ring_seq(&mut self, seq: u64);
    /// Whether frames must be held back because that number is not on disk yet.
    fn ring_seq_is_pending(&mut self) -> bool;
    /// Stores the highest expected votes seen so far.
    fn store_expected_votes(&mut self, votes: u32);
    /// Records, for the next daemon on this host, which peers still hold a promise from this node not to become quorate
    /// without them. See `process/promises.rs`.
    fn store_promises(&mut self, promises: Inherited);
    /// Reopens the log files.
    fn reopen_logs(&mut self);
    /// Applies the `logging` keys of cmap to the logger.
    fn apply_log_settings(&mut self, map: &Map);
    /// Where the configuration comes from.
    fn source(&self) -> Source;
    /// The directory for persistent state.
    fn state_dir(&self) -> PathBuf;
    /// The run directory, which contains the socket for native clients.
    fn run_dir(&self) -> &Arc<RunDir>;
}

/// The event loop and the state that it owns.
pub struct EventLoop<S: Environment> {
    node: Node,
    ipc: Server,
    acceptor: Acceptor,
    /// The number of epoll events since the start.
    events_handled: u64,
    signals: SignalFd,
    epoll: Epoll,
    /// The active clients, each with its number of iterations since its last request.
    active: Vec<(ClientId, u32)>,
    /// Where in `active` the next iteration continues a pass (one round of serving the active clients) that exceeded
    /// [`SERVE_BUDGET`].
    resume_at: Option<usize>,
    /// Whether clients have sent requests since the loop last slept.
    had_requests: bool,
    leaving: Vec<Leaving>,
    network: Option<Network>,
    requests: Requests,
    outputs: Outputs,
    tasks: Tasks,
    /// Whether a background task is reading the configuration for a reload.
    reading: ReloadState,
    /// When to try again to restore the run directory.
    restore_at: Option<Instant>,
    delays: Delays,
    env: S,
    clock: Clock,
    neighbour: Neighbour,
    /// How long the next spin for work may last. `adapt_spin_time` adjusts it.
    spin: Duration,
    duty_cycle: DutyCycle,
    /// Requests served in this iteration and in the previous one.
    served: [u32; 2],
    refusals: Throttle,
    disconnects: Throttle,
    /// The shutdown, once one has been requested.
    stop: Option<Stop>,
    /// The watchdog, if configured. It gets keepalives only while the loop runs.
    watchdog: Option<Watchdog>,
    sentinel: Option<Sentinel>,
}

impl<S: Environment> EventLoop<S> {
    /// Sets the loop up; clients can connect as soon as it runs. The first of the `listeners` is the native one.
    pub fn new(
        node: Node,
        ipc: Server,
        listeners: Vec<Listener>,
        signals: SignalFd,
        net: Option<Box<dyn Transport>>,
        health: Guarded,
        env: S,
    ) -> io::Result<EventLoop<S>> {
        let epoll = Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)?;
        let acceptor = Acceptor::new(listeners)?;
        epoll.add(&acceptor, EpollEvent::new(EpollFlags::EPOLLIN, TOKEN_LISTENER))?;
        epoll.add(&signals, EpollEvent::new(EpollFlags::EPOLLIN, TOKEN_SIGNALS))?;
        if let Some(net) = &net {
            epoll.add(net, EpollEvent::new(EpollFlags::EPOLLIN, TOKEN_NET))?;
        }
        let tasks = Tasks::new()?;
        epoll.add(&tasks, EpollEvent::new(EpollFlags::EPOLLIN, TOKEN_TASKS))?;
        let clock = Clock::new()?;
        epoll.add(&clock, EpollEvent::new(EpollFlags::EPOLLIN, TOKEN_CLOCK))?;
        let now = Instant::now();
        Ok(EventLoop {
            neighbour: Neighbour::default(),
            spin: ipc.limits().spin_max,
            duty_cycle: DutyCycle::new(now, cpu_time()),
            served: [0; 2],
            node,
            ipc,
            acceptor,
            events_handled: 0,
            signals,
            epoll,
            active: Vec::new(),
            resume_at: None,
            had_requests: false,
            leaving: Vec::new(),
            network: net.map(Network::new),
            requests: Requests::default(),
            outputs: Outputs::new(health),
            tasks,
            reading: ReloadState::default(),
            restore_at: None,
            delays: Delays::default(),
            env,
            clock,
            refusals: Throttle::new(5, "connections were refused"),
            disconnects: Throttle::new(10, "connections were closed"),
            stop: None,
            watchdog: None,
            sentinel: None,
        })
    }

    /// Runs until a signal or the node requests a shutdown, then leaves the ring cleanly. Returns the exit status.
    pub fn run(&mut self) -> io::Result<u8> {
        self.start_sentinel();
        self.tick_transport();
        self.input(Input::Start);
        // A ring id must not become visible before its sequence number is stored. Holding back frames is not enough for
        // the first ring, whose id clients can see before any frame is sent. So wait here, before accepting clients.
        while self.env.ring_seq_is_pending() {
            std::thread::sleep(STORE_POLL);
        }
        self.watch_run_dir()?;
        self.env.ready()?;
        self.watchdog = Watchdog::begin(self.node.map(), self.tasks.wakeup_fd());
        let mut turns = (0, Instant::now());
        while self.stop.is_none() {
            self.step(&mut turns)?;
        }
        self.drain(&mut turns)?;
        let status = self.stop.map_or(0, |stop| stop.status);
        // Pacemaker's cts-lab waits for this line.
        self.env.log(LogLevel::Notice, "SERV", "Unloading all Corosync service engines.");
        self.input(Input::Leave);
        let until = Instant::now() + LEAVE_MAX;
        while !self.node.is_leave_delivered() && Instant::now() < until {
            self.step(&mut turns)?;
        }
        self.log_undelivered();
        // This input also sends the frames that announce that this node leaves the ring.
        self.input(Input::Stop);
        self.ipc.clients.flush();
        // Only a clean exit disarms the watchdog. It stays armed if another node has killed this one.
        if let Some(watchdog) = self.watchdog.take().filter(|_| status == 0) {
            watchdog.disarm();
        }
        Ok(status)
    }

    /// Runs one iteration, and then polls, spins or sleeps as needed. `turns` holds the number of iterations since the
    /// last poll and the start time of the first of them.
    fn step(&mut self, turns: &mut (u32, Instant)) -> io::Result<()> {
        let now = self.now();
        self.outputs.iterations.start(now.system);
        if let Some(sentinel) = &self.sentinel {
            sentinel.beat(self.clock.time_since_boot(now));
        }
        let worked = self.turn(now);
        self.pause(now.system);
        *turns = (turns.0 + 1, if turns.0 == 0 { now.system } else { turns.1 });
        let is_due = turns.0 >= TURNS_PER_POLL || now.system.saturating_duration_since(turns.1) >= POLL_INTERVAL;
        if worked && !is_due && self.resume_at.is_none() {
            return Ok(());
        }
        turns.0 = 0;
        if worked {
            return self.poll_descriptors(Some(Duration::ZERO));
        }
        if failures::take_may_spin() {
            self.ipc.clients.wake_deferred();
            self.outputs.iterations.stop(Instant::now());
            std::thread::sleep(FAILURE_PAUSE);
            self.outputs.iterations.start(Instant::now());
        }
        if !self.spin_for_work()? {
            self.sleep()?;
        }
        Ok(())
    }

    /// Pauses after the iteration that began at `start`, to stay within the real-time CPU limit and to avoid polling a
    /// flooding client too often.
    fn pause(&mut self, start: Instant) {
        if let Some(pause) = self.duty_cycle.pause(start, cpu_time).filter(|_| is_real_time()) {
            self.ipc.clients.wake_deferred();
            std::thread::sleep(pause);
        }
        // Clients count as streaming if each of the last two iterations served a request, and at least one of them
        // served several. Polling is slowed only on a node that is alone, and not while a client needs this CPU.
        let streaming = !self.served.contains(&0) && self.served != [1, 1];
        if streaming && !self.node.builds_frames() && !self.neighbour.shares_cpu_with_client() {
            while start.elapsed() < STREAM_POLL.min(self.ipc.limits().spin_max) {
                std::hint::spin_loop();
            }
        }
    }

    fn now(&self) -> Now {
        self.clock.now()
    }

    /// Passes the node an input that carries no client payload, and handles its outputs.
    fn input(&mut self, input: Input) {
        let now = self.now();
        self.node.handle(input, now.core);
        self.route();
        self.apply_effects();
    }

    /// Routes outputs that carry no payload of a client.
    fn route(&mut self) {
        self.outputs.route(&mut self.node, &mut self.ipc, Submitted::default());
    }

    /// Carries out the pending [`Effects`]: sends frames, stores state, logs and starts background tasks.
    fn apply_effects(&mut self) {
        let effects = &mut self.outputs.effects;
        send_outbox(effects, &mut self.network, &mut self.env);
        if let Some(votes) = effects.expected_votes.take() {
            self.env.store_expected_votes(votes);
        }
        for event in effects.log.drain(..) {
            self.env.log(event.level, event.subsystem, &event.text);
        }
        if let Some((reason, stop)) = effects.shutdown.take() {
            self.env.log(LogLevel::Notice, "MAIN", &format!("Shutting down: {reason}"));
            self.shut_down(stop, format!("Stopping: {reason}"));
        }
        self.start_tasks();
        if self.outputs.effects.sentinel.is_some() {
            self.update_sentinel();
        }
    }

    /// Requests a shutdown. A kill overrides a clean stop, but not the other way round.
    fn shut_down(&mut self, stop: Stop, text: String) {
        if self.stop.is_none() {
            self.outputs.health.history().add(Record::new(event::STOP, text));
        }
        self.stop = self.stop.filter(|earlier| !earlier.drains).or(Some(stop));
    }

    /// The work of one iteration: serves every active client once, then processes received frames. Returns whether
    /// there was any work. Clients come first, so that their messages can leave with a token that is already waiting in
    /// the socket.
    fn turn(&mut self, now: Now) -> bool {
        self.served = [0, self.served[0]];
        self.detect_pause(now.system);
        let due = self.tick_is_due(now);
        self.ipc.tick(now);
        self.route();
        let first = self.resume_at.take().unwrap_or(0);
        let mut worked = self.serve_from(first, now);
        // Sends the frames that the requests produced, so that a held token moves on at once.
        self.apply_effects();
        worked |= self.receive_frames();
        // A frame that has just arrived may have cancelled the timer, so it is checked again.
        if due && self.tick_is_due(now) {
            self.input(Input::Tick);
            // The tick may have freed space in the queue of messages that wait for the token.
            worked = true;
            self.ipc.clients.flush();
        }
        self.close_marked();
        if self.outputs.health.is_due(now.system) {
            let now = self.now();
            self.outputs.router(&mut self.network).review(&mut self.node, &mut self.ipc, (now.system, now.core));
            self.apply_effects();
        }
        // A resumed pass counts as work, because it skipped the clients before `first`, which may have requests.
        worked || first > 0 || self.resume_at.is_some()
    }

    /// Serves every active client once more, unless [`SERVE_BUDGET`] is used up. Returns whether any had a request.
    fn serve_active(&mut self, now: Now) -> bool {
        self.resume_at.is_none() && self.serve_from(0, now)
    }

    /// Continues a pass over the active clients at index `at`, and then serves the disconnected ones. Returns whether
    /// any had a request, or the node wants another pass.
    fn serve_from(&mut self, mut at: usize, now: Now) -> bool {
        let (mut worked, mut paced) = (false, false);
        self.ipc.load = Load { senders: self.active.len(), multi_node: self.node.builds_frames() };
        while at < self.active.len() {
            let (id, idle) = self.active[at];
            let mut router = self.outputs.router(&mut self.network);
            let served = self.requests.serve(id, &mut self.ipc, &mut self.node, &mut router, now);
            self.ipc.clients.flush();
            self.served[0] = self.served[0].saturating_add(served.requests);
            let took = served.requests > 0;
            worked |= took;
            paced |= served.wait == Some(Wait::Paced);
            // A client whose request is blocked is not idle, so its idle count is held at 1. A count of 0 marks a
            // client that was served in this pass, for the sort below.
            self.active[at].1 = if took {
                0
            } else if served.wait.is_some() {
                1
            } else {
                idle + 1
            };
            if self.active[at].1 > IDLE_TURNS && self.ipc.deactivate(id) {
                self.active.swap_remove(at);
            } else {
                at += 1;
            }
            if took && now.system.elapsed() > SERVE_BUDGET {
                (self.resume_at, self.had_requests) = (Some(at), true);
                return true;
            }
        }
        worked |= self.serve_disconnected_clients();
        if worked && paced {
            // Flow control let only some senders through in this pass. The others go first in the next one.
            self.active.sort_by_key(|(_, idle)| *idle == 0);
        }
        self.had_requests |= worked;
        self.node.handle(Input::EndOfPass { active: self.active.len() }, now.core);
        worked |= self.node.wants_pass();
        self.route();
        self.ipc.clients.flush();
        worked
    }

    fn activate(&mut self, id: ClientId) {
        let Some(client) = self.ipc.clients.get(id) else { return };
        client.connection.resume();
        if !client.active {
            client.active = true;
            self.active.push((id, 0));
        }
    }

    /// Spins for up to `self.spin`, or longer while wake-ups of clients are deferred. Returns true if there is work. It
    /// does not spin if no active client can send, or if a client needs this CPU. Nor does it spin while another node
    /// has the token: the token takes longer than a spin to return, and other processes may need the CPU.
    fn spin_for_work(&mut self) -> io::Result<bool> {
        let start = Instant::now();
        let limit = self.spin;
        let (mut next_poll, handled) = (SPIN_POLL, self.events_handled);
        let ready = |(id, _): &(ClientId, u32)| self.ipc.clients.get(*id).is_some_and(|client| client.wait.is_none());
        if !self.active.iter().any(ready) || !self.node.has_token() || self.neighbour.shares_cpu_with_client() {
            return Ok(false);
        }
        loop {
            for _ in 0..16 {
                std::hint::spin_loop();
            }
            if self.ipc.has_reports() || self.any_request_pending() || self.has_frames() {
                self.spin = (limit * 2).min(self.ipc.limits().spin_max);
                return Ok(true);
            }
            let spun = start.elapsed();
            self.ipc.clients.poll_deferred(start + spun);
            if spun >= limit && !self.ipc.clients.has_deferred() {
                // An epoll event may leave work that only a full iteration does, such as closing a faulty connection.
                return Ok(self.events_handled != handled);
            }
            // A client may be waiting for the response to a wake-up that it sent through its socket.
            if spun >= next_poll {
                self.poll_descriptors(Some(Duration::ZERO))?;
                next_poll = spun + SPIN_POLL;
            }
        }
    }

    fn any_request_pending(&mut self) -> bool {
        let clients = &mut self.ipc.clients;
        self.active.iter().any(|(id, _)| {
            clients.get(*id).is_some_and(|client| client.wait.is_none() && client.connection.has_request())
        })
    }

    /// Deactivates the clients, so that their next request wakes the loop, and sleeps. If they are sending and the
    /// token is due soon, they stay active and the sleep is short (see `TOKEN_SOON`).
    fn sleep(&mut self) -> io::Result<()> {
        // Nothing checks the deferred wake-ups during the sleep, so they are sent first.
        self.ipc.clients.wake_deferred();
        let now = self.now();
        let timers = [
            self.node.next_deadline().map(|deadline| Duration::from_nanos(deadline.since(now.core).0)),
            self.ipc.deadline().map(|due| due.saturating_duration_since(now.system)),
        ];
        if std::mem::take(&mut self.had_requests) && self.node.awaits_token() {
            return self.poll_descriptors(timers.into_iter().flatten().chain([TOKEN_SOON]).min());
        }
        // A client that cannot be deactivated either has a new request, which cancels the sleep (`awake`), or is
        // blocked, which limits the sleep to `RETRY`.
        let (mut awake, mut retry) = (false, !self.leaving.is_empty());
        let mut at = 0;
        while at < self.active.len() {
            let id = self.active[at].0;
            let wait = self.ipc.clients.get(id).and_then(|client| client.wait);
            if self.ipc.deactivate(id) {
                self.active.swap_remove(at);
            } else {
                awake |= wait.is_none();
                retry |= wait.is_some();
                at += 1;
            }
        }
        if awake {
            return self.poll_descriptors(Some(Duration::ZERO));
        }
        let waits = [
            self.network.as_ref().and_then(|network| network.wait(now.system)),
            self.longest_sleep(),
            self.sentinel.as_ref().and_then(Sentinel::longest_sleep),
            // The last iteration may have requested a shutdown, and a node without peers has no timer to end the sleep.
            (retry || self.stop.is_some()).then_some(RETRY),
            (!self.outputs.effects.outbox.is_empty()).then_some(STORE_POLL),
            self.acceptor.deadline().map(|due| due.saturating_duration_since(now.system)),
            self.restore_at.map(|due| due.saturating_duration_since(now.system)),
            self.outputs.health.deadline().map(|due| due.saturating_duration_since(now.system)),
        ];
        self.poll_descriptors(waits.into_iter().chain(timers).flatten().min())?;
        self.adapt_spin_time(now.system.elapsed());
        Ok(())
    }

    /// Adapts the spin time. A sleep shorter than the longest allowed spin shows that spinning would have found the
    /// request, so the spin grows; after a long sleep it shrinks. Adapting only to whether spins find work would not
    /// suffice: once spins are short they all fail, even if each request arrives just after the spin has ended.
    fn adapt_spin_time(&mut self, slept: Duration) {
        let most = self.ipc.limits().spin_max;
        self.spin = if slept < most { self.spin * 4 } else { self.spin / 2 }.clamp(SPIN_MIN.min(most), most);
    }

    /// Polls the descriptors for at most `wait` (`None`: without a limit), and handles their events.
    fn poll_descriptors(&mut self, wait: Option<Duration>) -> io::Result<()> {
        let mut events = [EpollEvent::empty(); EVENTS_MAX];
        let sleep_start = (wait != Some(Duration::ZERO)).then(Instant::now);
        if let Some(since) = sleep_start {
            self.outputs.iterations.stop(since);
        }
        let count = match epoll_wait(&self.epoll, &mut events, wait) {
            Ok(count) => count,
            Err(nix::errno::Errno::EINTR) => 0,
            Err(error) => return Err(error.into()),
        };
        if let Some(since) = sleep_start {
            let now = Instant::now();
            self.outputs.iterations.start(now);
            let delay = (now - since).saturating_sub(wait.unwrap_or(Duration::MAX));
            self.outputs.health.with(|health| health.on_wakeup(delay, now));
        }
        if let Some(network) = &mut self.network {
            let only_clients =
                count > 0 && count < EVENTS_MAX && events[..count].iter().all(|event| event.data() >= TOKEN_CLIENT);
            network.quiet_at = only_clients.then(Instant::now);
        }
        self.events_handled += count as u64;
        let closed = self.ipc.clients.stats().closed;
        for event in &events[..count] {
            let token = event.data();
            match token {
                TOKEN_LISTENER => self.accept_some(),
                TOKEN_SIGNALS => self.take_signals(),
                TOKEN_NET => self.on_transport_ready(),
                TOKEN_TASKS => self.finish_tasks(),
                TOKEN_SENTINEL => self.sentinel.iter_mut().for_each(Sentinel::on_hangup),
                TOKEN_RUN_DIR => self.restore_run_dir(false),
                TOKEN_CLOCK => self.clock.acknowledge(),
                // Closing a connection frees megabytes. After `CLOSES_MAX` of them, further client events are skipped,
                // and the next poll reports them again.
                _ if self.ipc.clients.stats().closed >= closed + CLOSES_MAX => {}
                token => self.on_client_ready(ClientId(token as u32)),
            }
        }
        if self.acceptor.deadline().is_some_and(|due| due <= Instant::now()) {
            self.accept_some();
        }
        if self.restore_at.take_if(|due| *due <= Instant::now()).is_some() {
            self.restore_run_dir(true);
        }
        self.tick_transport();
        self.update_sentinel();
        Ok(())
    }

    fn take_signals(&mut self) {
        while let Some(Some(info)) = log::ok_or_report(Operation::Poll, self.signals.read_signal()) {
            match Signal::try_from(info.ssi_signo as i32) {
                Ok(Signal::SIGHUP) => self.on_sighup(),
                Ok(Signal::SIGUSR1 | Signal::SIGUSR2) => self.log_statistics(),
                other => {
                    let name = other.map_or("signal", Signal::as_str);
                    let text = format!("Node was shut down by a signal ({name})");
                    self.env.log(LogLevel::Notice, "MAIN", &text);
                    self.shut_down(Stop { status: 0, drains: true }, format!("Stopping on {name}"));
                }
            }
        }
    }

    /// Handles SIGHUP: reopens the log files and reloads the configuration, on this node only.
    fn on_sighup(&mut self) {
        self.env.reopen_logs();
        self.read_configuration();
        if let Some(network) = &mut self.network {
            network.net.refresh(Instant::now());
        }
    }

    fn on_client_ready(&mut self, id: ClientId) {
        match self.ipc.clients.with(id, |client| Ok((client.connection.on_ready()?, client.connection.cpu()))) {
            Some((Liveness::HungUp, _)) => self.gone(id),
            Some((Liveness::Open, cpu)) => {
                self.neighbour.on_wakeup_from(cpu);
                self.ipc.poll_reader(id);
                self.activate(id);
            }
            None => {}
        }
    }
}

/// Starts to store a new ring sequence number, applies changes of the session keys, and then sends the queued frames.
/// The frames are held back while the sequence number is not on disk yet.
fn send_outbox<S: Environment>(effects: &mut Effects, network: &mut Option<Network>, env: &mut S) {
    if let Some(seq) = effects.ring_seq.take() {
        env.store_ring_seq(seq);
    }
    if let Some(promises) = effects.promises.take() {
        env.store_promises(*promises);
    }
    for step in effects.session.drain(..) {
        network.iter_mut().for_each(|network| network.net.step_session(step.clone()));
    }
    match network {
        Some(_) if env.ring_seq_is_pending() => {}
        Some(network) => network.send(&mut effects.outbox),
        None => effects.outbox.clear(),
    }
}
