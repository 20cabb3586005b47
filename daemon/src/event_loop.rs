//! The main event loop. It owns all protocol state, and connects the node (the protocol core, which does no I/O) to
//! clients, the network, timers and signals.
//!
//! Each iteration ([`EventLoop::step`]) first does a bounded amount of work, and then decides how to go on:
//!
//! ```text
//!  .-> serve the clients -> read the network -> run the timers
//!  |                                                  |
//!  +-- poll the descriptors, if that is due <-- yes --+  was there work?
//!  |                                                  | no
//!  +-- work has arrived <-------------------- spin for a moment
//!  |                                                  | none has
//!  '-- a descriptor or a timer <-- deactivate the clients and sleep in epoll
//! ```
//!
//! Two details are not in the picture. Just before it handles a received token, the loop serves the clients again, so
//! that their latest messages leave with it. And while clients send only messages and the token is on its way, the
//! sleep is only a [`NAP`], during which they stay active.
//!
//! Waking a client is expensive, so the IPC server *defers* the wake-up of a client that receives a stream of messages.
//! Only a running loop can send it later, so the loop sends all deferred wake-ups before any sleep.
//!
//! A small type makes each decision on the way:
//!
//! | type | decides |
//! |---|---|
//! | [`ActiveClients`] | which clients are polled and in which order, and when one is deactivated |
//! | [`PollSchedule`] | when a busy loop polls its descriptors |
//! | [`SpinTime`] | for how long a loop without work spins |
//! | [`Streaming`] | whether polling the clients less often would make them faster |
//! | [`DutyCycle`] | when a real-time loop must give up its CPU |
//! | [`Neighbour`] | whether a client needs the loop's CPU |
//! | [`Calls`] | whether a client is likely to make a call next |
//! | [`Delays`] | whether the process has been paused |
//!
//! This file has the iteration. The loop's work is in `clients`, `network`, `tasks` and `sentinel`, and its end in `stop`.

mod active;
mod calls;
mod clients;
mod clock;
mod delays;
mod duty_cycle;
mod explain;
mod iteration;
mod key;
mod neighbour;
mod network;
mod outputs;
mod poll_schedule;
mod run_dir;
mod sentinel;
mod spin_time;
mod statistics;
mod stop;
mod streaming;
mod tasks;
mod throttle;

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use evensong_core::config::{Inherited, QuorumMemory};
use evensong_core::input::Input;
use evensong_core::map::Map;
use evensong_core::node::Node;
use evensong_core::output::{LogEvent, LogLevel};
use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent};
use nix::sys::signal::Signal;
use nix::sys::signalfd::SignalFd;

use self::active::ActiveClients;
use self::calls::Calls;
use self::clients::Leaving;
use self::clock::Clock;
use self::delays::Delays;
use self::duty_cycle::DutyCycle;
use self::key::Key;
use self::neighbour::Neighbour;
use self::network::Network;
use self::outputs::Outputs;
use self::poll_schedule::PollSchedule;
use self::run_dir::RunDirWatch;
use self::spin_time::SpinTime;
use self::streaming::{Streaming, STREAM_POLL};
use self::tasks::ReloadState;
use self::throttle::Throttle;
use crate::config::Source;
use crate::effects::{Effects, Stop};
use crate::failures::{self, Operation};
use crate::health::Guarded;
use crate::ipc::{Acceptor, Listener, Now, Requests, Server, Submitted};
use crate::log;
use crate::net::Transport;
use crate::process::RunDir;
use crate::sentinel::Sentinel;
use crate::stats;
use crate::sys::scheduling::{cpu_time, is_real_time};
use crate::sys::wait::epoll_wait;
use crate::tasks::Tasks;
use crate::watchdog::Watchdog;

/// Longest sleep while a request waits for a slow reader, for service synchronization or for the token.
const RETRY: Duration = Duration::from_millis(25);
/// Longest sleep while clients are sending and another node has the token. The clients stay active during this sleep,
/// so they send no wake-ups. None is needed: their messages cannot leave before the token arrives, and it usually
/// arrives within this time. A wake-up for each message would cost both sides more than the message.
const NAP: Duration = Duration::from_micros(500);
/// Longest sleep while frames wait for the ring sequence number to be stored.
const STORE_POLL: Duration = Duration::from_millis(1);
/// The pause of an idle loop after a failed system call has left a descriptor ready. The loop would otherwise spin, at
/// real-time priority.
const FAILURE_PAUSE: Duration = Duration::from_millis(5);
/// Most connections that one poll closes, because closing a connection frees megabytes.
const CLOSES_MAX: u64 = 8;
/// Most events taken from one epoll call.
const EVENTS_MAX: usize = 64;
/// How often a spinning loop polls its descriptors.
const SPIN_POLL: Duration = Duration::from_micros(2);

/// Services of the daemon process that the loop uses: logging, persistent state and the sentinel.
pub trait Environment {
    /// Writes one line to the log.
    fn write_log(&mut self, event: LogEvent);
    /// Writes a line whose source is the caller.
    #[track_caller]
    fn log(&mut self, level: LogLevel, subsystem: &'static str, text: &str) {
        self.write_log(LogEvent::new(level, subsystem, text.to_owned()));
    }
    /// Reports that the daemon is ready for clients.
    fn ready(&mut self) -> io::Result<()>;
    /// Asks the service manager to let the stop last for at least this much longer.
    fn extend_stop_timeout(&mut self, time: Duration);
    /// Starts the sentinel process of this node.
    fn start_sentinel(&mut self, node: u32) -> io::Result<Sentinel>;
    /// Starts to store a ring sequence number.
    fn store_ring_seq(&mut self, seq: u64);
    /// Whether frames must be held back because that number is not on disk yet.
    fn ring_seq_is_pending(&mut self) -> bool;
    /// Stores the highest expected votes seen so far.
    fn store_expected_votes(&mut self, votes: u32);
    /// Stores the memory of the latest quorate ring, without waiting for the disk.
    fn store_quorum_memory(&mut self, memory: &QuorumMemory);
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
    outputs: Outputs,
    env: S,
    clock: Clock,

    // Clients.
    ipc: Server,
    acceptor: Acceptor,
    requests: Requests,
    active: ActiveClients,
    leaving: Vec<Leaving>,
    refusals: Throttle,
    disconnects: Throttle,

    /// The transport. A node that is configured without peers has none.
    network: Option<Network>,

    // Waiting.
    epoll: Epoll,
    poll_schedule: PollSchedule,
    spin_time: SpinTime,
    streaming: Streaming,
    duty_cycle: DutyCycle,
    neighbour: Neighbour,
    calls: Calls,
    delays: Delays,
    /// Whether clients have sent requests since the loop last slept.
    had_requests: bool,

    // The process.
    signals: SignalFd,
    tasks: Tasks,
    /// Whether a background task is reading the configuration for a reload.
    reading: ReloadState,
    run_dir: RunDirWatch,
    /// The watchdog, if configured. It gets keepalives only while the loop runs.
    watchdog: Option<Watchdog>,
    sentinel: Option<Sentinel>,
    /// The shutdown, once one has been requested.
    stop: Option<Stop>,
}

/// The start, and one iteration.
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
        epoll.add(&acceptor, Key::Listener.readable())?;
        epoll.add(&signals, Key::Signals.readable())?;
        if let Some(net) = &net {
            epoll.add(net, Key::Transport.readable())?;
        }
        let tasks = Tasks::new()?;
        epoll.add(&tasks, Key::Tasks.readable())?;
        let clock = Clock::new()?;
        epoll.add(&clock, Key::Clock.readable())?;
        Ok(EventLoop {
            node,
            outputs: Outputs::new(health),
            env,
            clock,
            spin_time: SpinTime::new(ipc.limits().spin_max),
            ipc,
            acceptor,
            requests: Requests::default(),
            active: ActiveClients::default(),
            leaving: Vec::new(),
            refusals: Throttle::new(5, "connections were refused"),
            disconnects: Throttle::new(10, "connections were closed"),
            network: net.map(Network::new),
            epoll,
            poll_schedule: PollSchedule::default(),
            streaming: Streaming::default(),
            duty_cycle: DutyCycle::new(Instant::now(), cpu_time()),
            neighbour: Neighbour::default(),
            calls: Calls::default(),
            delays: Delays::default(),
            had_requests: false,
            signals,
            tasks,
            reading: ReloadState::default(),
            run_dir: RunDirWatch::default(),
            watchdog: None,
            sentinel: None,
            stop: None,
        })
    }

    /// Runs until a signal or the node requests a shutdown, then leaves the ring cleanly. Returns the exit status.
    pub fn run(&mut self) -> io::Result<u8> {
        self.start()?;
        while self.stop.is_none() {
            self.step()?;
        }
        self.finish()
    }

    fn start(&mut self) -> io::Result<()> {
        self.switch_debug_topics();
        self.start_sentinel();
        self.tick_transport();
        self.input(Input::Start);
        // A ring id must not become visible before its sequence number is stored. Holding back frames is not enough for
        // the first ring, whose id clients can see before any frame is sent. So wait here, before accepting clients.
        while self.env.ring_seq_is_pending() {
            std::thread::sleep(STORE_POLL);
        }
        run_dir::watch(self.env.run_dir(), &self.epoll)?;
        self.env.ready()?;
        self.watchdog = Watchdog::begin(self.node.map(), self.tasks.wakeup_fd());
        Ok(())
    }

    /// Runs one iteration: does the work that is there, and then polls, spins or sleeps as needed.
    fn step(&mut self) -> io::Result<()> {
        let now = self.now();
        self.begin_iteration(now);
        let has_worked = self.work(now);
        self.keep_duty_cycle(now.system);
        self.let_stream_fill(now.system);

        // An interrupted pass has taken as long as the loop may go without a poll.
        let is_poll_due = self.poll_schedule.on_iteration(now.system) || self.active.is_pass_interrupted();
        if is_poll_due {
            self.poll_descriptors(Some(Duration::ZERO))?;
            return Ok(());
        }
        if has_worked {
            return Ok(());
        }
        self.wait_for_work()
    }

    /// Tells the parts that watch the loop that it is running.
    fn begin_iteration(&mut self, now: Now) {
        self.outputs.iterations.start(now.system);
        if let Some(sentinel) = &self.sentinel {
            sentinel.beat(self.clock.time_since_boot(now));
        }
        self.streaming.start_iteration();
        self.detect_pause(now.system);
    }

    /// The work of one iteration. Returns whether there was any.
    ///
    /// Clients come first, so that their messages can leave with a token that is already waiting in the socket. The
    /// node's timers come last, because a frame that has arrived in time must cancel its timeout.
    fn work(&mut self, now: Now) -> bool {
        let was_tick_due = self.is_tick_due(now);
        self.ipc.tick(now);
        self.route();

        let first = self.active.begin_pass();
        let had_requests = self.serve_pass(first, now);
        // The frames that the requests have produced leave at once, and so does a token that was waiting here.
        self.apply_effects();

        let had_frames = self.receive_frames();

        // A frame may have cancelled a timer that was due. One that the frames have just set waits for the next
        // iteration. A tick counts as work, because it may free space in the queue of messages that wait for the token.
        let has_ticked = was_tick_due && self.is_tick_due(now);
        if has_ticked {
            self.input(Input::Tick);
            self.ipc.clients.flush();
        }

        self.close_faulty_clients();
        self.follow_health(now.system);

        // A partial pass counts as work, because the clients that it has left out may have requests.
        let was_pass_partial = first > 0 || self.active.is_pass_interrupted();
        had_requests || had_frames || has_ticked || was_pass_partial
    }

    fn is_tick_due(&self, now: Now) -> bool {
        self.node.next_deadline().is_some_and(|due| due <= now.core)
    }

    /// Runs the diagnosis if that is due, and notifies the clients that wait for its news about the other nodes.
    #[inline]
    fn follow_health(&mut self, now: Instant) {
        let is_awaited = std::mem::take(&mut self.outputs.effects.review);
        if is_awaited || self.outputs.health.is_due(now) {
            self.review_health();
        }
        if self.outputs.health_keys.must_notify(&self.node) {
            let edits = self.outputs.health_keys.refresh(&mut self.outputs.health, now);
            self.input(Input::Map(edits));
            self.ipc.clients.flush();
        }
    }

    fn review_health(&mut self) {
        let now = self.now();
        self.outputs.router(&mut self.network).review(&mut self.node, &mut self.ipc, (now.system, now.core));
        self.apply_effects();
    }

    /// Logs and records a pause of the process since the previous iteration. Without peers, a pause does no harm.
    fn detect_pause(&mut self, now: Instant) {
        if self.network.is_none() {
            self.delays.suspend();
            return;
        }
        let Some(pause) = self.delays.on_iteration(now, self.node.map()) else { return };
        self.outputs.health.with(|health| health.on_pause(pause.length(), now));
        self.env.log(LogLevel::Warning, "MAIN", &pause.warning());
        self.env.log(LogLevel::Notice, "TOTEM", &pause.notice());
        self.input(Input::Map(stats::pauses(self.delays.pauses())));
    }

    /// Gives up the CPU for a moment if the kernel would otherwise throttle the real-time loop.
    fn keep_duty_cycle(&mut self, now: Instant) {
        let Some(pause) = self.duty_cycle.pause(now, cpu_time) else { return };
        if is_real_time() {
            self.ipc.clients.wake_deferred();
            std::thread::sleep(pause);
        }
    }

    /// Stretches an iteration that `began` at this time, so that a streaming client is not polled too often. That helps
    /// only on a node that is alone, and not while the client needs this CPU.
    fn let_stream_fill(&mut self, began: Instant) {
        if !self.streaming.is_evident() || self.node.builds_frames() || self.neighbour.shares_cpu_with_client() {
            return;
        }
        while began.elapsed() < STREAM_POLL.min(self.ipc.limits().spin_max) {
            std::hint::spin_loop();
        }
    }
}

/// Between the node and the rest of the daemon.
impl<S: Environment> EventLoop<S> {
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

    /// Tells the node which topics of the debug log are on. This input has no outputs.
    fn switch_debug_topics(&mut self) {
        let now = self.now();
        self.node.handle(Input::Debug(log::debug::topics()), now.core);
    }

    /// Takes the node's outputs, which must carry no payload of a client. Replies and events go to the IPC server at
    /// once, and the rest waits for [`EventLoop::apply_effects`].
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
        if let Some(memory) = effects.quorum_memory.take() {
            self.env.store_quorum_memory(&memory);
        }
        for event in effects.log.drain(..) {
            self.env.write_log(event);
        }
        if let Some((reason, stop)) = effects.shutdown.take() {
            self.env.log(LogLevel::Notice, "MAIN", &format!("Shutting down: {reason}"));
            self.request_stop(stop, format!("Stopping: {reason}"));
        }
        self.start_tasks();
        if self.outputs.effects.sentinel.is_some() {
            self.update_sentinel();
        }
    }
}

/// Waiting for work.
impl<S: Environment> EventLoop<S> {
    fn wait_for_work(&mut self) -> io::Result<()> {
        if failures::take_may_spin() {
            self.pause_after_failure();
        }
        let expects_call = self.calls.begin_wait(self.ipc.clients.stats().responses);
        // A call is executed at once, but a message needs the token. A token that is at another node takes longer than
        // a spin to return, and other processes may need the CPU meanwhile.
        let would_execute_at_once = expects_call || self.node.sends_at_once();
        if would_execute_at_once && self.may_client_send() {
            let has_work = self.spin()?;
            if has_work {
                return Ok(());
            }
        }
        self.sleep()
    }

    fn pause_after_failure(&mut self) {
        self.ipc.clients.wake_deferred();
        self.outputs.iterations.stop(Instant::now());
        std::thread::sleep(FAILURE_PAUSE);
        self.outputs.iterations.start(Instant::now());
    }

    /// Whether a client can send during a spin: flow control lets it, it is not in a call, and it has a CPU. The
    /// thread or process that must answer a call may need the loop's CPU too.
    fn may_client_send(&mut self) -> bool {
        self.has_free_client() && !self.neighbour.shares_cpu_with_client()
    }

    /// Spins for the [`SpinTime`], or longer while wake-ups of clients are deferred. Returns true if there is work.
    fn spin(&mut self) -> io::Result<bool> {
        let start = Instant::now();
        let mut next_poll = SPIN_POLL;
        let mut events = 0;
        loop {
            for _ in 0..16 {
                std::hint::spin_loop();
            }
            if self.ipc.has_reports() || self.has_pending_request() || self.poll_frames() {
                self.spin_time.on_success(self.ipc.limits().spin_max);
                return Ok(true);
            }
            let spun = start.elapsed();
            self.ipc.clients.poll_deferred(start + spun);
            if spun >= self.spin_time.limit() && !self.ipc.clients.has_deferred() {
                if spun >= self.ipc.limits().spin_max {
                    self.neighbour.on_failed_spin(start + spun);
                }
                // An epoll event may leave work that only a full iteration does, such as closing a faulty connection.
                return Ok(events > 0);
            }
            // A client may be waiting for the response to a wake-up that it sent through its socket.
            if spun >= next_poll {
                events += self.poll_descriptors(Some(Duration::ZERO))?;
                next_poll = spun + SPIN_POLL;
            }
        }
    }

    /// Deactivates the clients, so that their next request wakes the loop, and sleeps. If they send only messages and
    /// the token is due soon, they stay active and the sleep is only a [`NAP`].
    fn sleep(&mut self) -> io::Result<()> {
        // Nothing checks the deferred wake-ups during the sleep, so they are sent first.
        self.ipc.clients.wake_deferred();
        let now = self.now();
        let next_timer = self.next_timer(now);

        let had_requests = std::mem::take(&mut self.had_requests);
        // Like a call, a note needs no token, so the next one must be able to wake the loop.
        let expects_call = self.calls.begin_sleep(self.ipc.clients.stats().responses + self.ipc.notes());
        if had_requests && !expects_call && self.node.awaits_token() {
            self.poll_descriptors(shortest([next_timer, Some(NAP)]))?;
            return Ok(());
        }

        let has_new_request = self.deactivate_clients();
        if has_new_request {
            // The request has arrived just before its client could be deactivated, so no wake-up will announce it.
            self.poll_descriptors(Some(Duration::ZERO))?;
            return Ok(());
        }
        let next_duty = self.next_duty(now.system);
        self.poll_descriptors(shortest([next_timer, next_duty]))?;
        self.spin_time.on_sleep(now.system.elapsed(), self.ipc.limits().spin_max);
        Ok(())
    }

    /// The time until the next timer of the node, of the IPC server, or of a token that waits for the send queue.
    fn next_timer(&self, now: Now) -> Option<Duration> {
        let node = self.node.next_deadline().map(|due| Duration::from_nanos(due.since(now.core).0));
        let ipc = self.ipc.deadline().map(|due| due.saturating_duration_since(now.system));
        let token = self.network.as_ref().and_then(Network::token_deadline);
        let token = token.map(|due| due.saturating_duration_since(now.system));
        shortest([node, ipc, token])
    }

    /// The time until any other part needs the loop. Only blocked clients are still active.
    fn next_duty(&mut self, now: Instant) -> Option<Duration> {
        let until = |due: Instant| due.saturating_duration_since(now);
        let has_waiting_requests = self.active.len() > 0 || !self.leaving.is_empty();
        // The last iteration may have requested a shutdown, and a node without peers has no timer to end the sleep.
        let must_retry = has_waiting_requests || self.stop.is_some();
        let has_waiting_frames = !self.outputs.effects.outbox.is_empty();
        shortest([
            self.network.as_ref().and_then(Network::deadline).map(until),
            self.delays.plan_sleep(self.node.map()),
            self.sentinel.as_ref().and_then(Sentinel::longest_sleep),
            if must_retry { Some(RETRY) } else { None },
            if has_waiting_frames { Some(STORE_POLL) } else { None },
            self.acceptor.deadline().map(until),
            self.run_dir.deadline().map(until),
            self.outputs.health.deadline().map(until),
        ])
    }

    /// Polls the descriptors for at most `wait` (`None`: without a limit), and handles their events. The timers of the
    /// parts that own these descriptors run here too. Returns the number of events.
    fn poll_descriptors(&mut self, wait: Option<Duration>) -> io::Result<usize> {
        let mut buffer = [EpollEvent::empty(); EVENTS_MAX];
        let count = self.wait_for_events(&mut buffer, wait)?;
        let events = &buffer[..count];
        self.poll_schedule.restart();

        if let Some(network) = &mut self.network {
            // A full buffer may have left out an event of the transport.
            let only_clients = events.iter().all(|event| matches!(Key::of(event), Key::Client(_)));
            network.set_quiet(only_clients && count > 0 && count < EVENTS_MAX);
        }
        let closes_until = self.ipc.clients.stats().closed + CLOSES_MAX;
        for event in events {
            match Key::of(event) {
                Key::Listener => self.accept_some(),
                Key::Signals => self.take_signals(),
                Key::Transport => self.on_transport_ready(),
                Key::Tasks => self.finish_tasks(),
                Key::Sentinel => self.on_sentinel_hangup(),
                Key::RunDir => run_dir::on_change(self.env.run_dir(), &self.tasks),
                Key::Clock => self.clock.acknowledge(),
                Key::Client(id) => {
                    // The next poll reports a skipped event again.
                    if self.ipc.clients.stats().closed < closes_until {
                        self.on_client_ready(id);
                    }
                }
            }
        }

        if self.acceptor.deadline().is_some_and(|due| due <= Instant::now()) {
            self.accept_some();
        }
        self.run_dir.retry_if_due(self.env.run_dir(), &self.tasks);
        self.tick_transport();
        self.update_sentinel();
        Ok(count)
    }

    /// Fills `events` from epoll, and returns their number. A sleep does not count as part of the iteration, and the
    /// diagnosis learns how late it has ended.
    fn wait_for_events(&mut self, events: &mut [EpollEvent], wait: Option<Duration>) -> io::Result<usize> {
        if wait == Some(Duration::ZERO) {
            return poll(&self.epoll, events, wait);
        }
        let start = Instant::now();
        self.outputs.iterations.stop(start);
        let count = poll(&self.epoll, events, wait)?;
        let end = Instant::now();
        self.outputs.iterations.start(end);
        let delay = (end - start).saturating_sub(wait.unwrap_or(Duration::MAX));
        self.outputs.health.with(|health| health.on_wakeup(delay, end));
        Ok(count)
    }

    fn take_signals(&mut self) {
        while let Some(Some(info)) = log::ok_or_report(Operation::Poll, self.signals.read_signal()) {
            match Signal::try_from(info.ssi_signo as i32) {
                Ok(Signal::SIGHUP) => self.on_sighup(),
                Ok(Signal::SIGUSR1 | Signal::SIGUSR2) => self.log_statistics(),
                other => self.stop_on_signal(other.map_or("signal", Signal::as_str)),
            }
        }
    }
}

/// The shortest of the waits that have a limit.
#[inline]
fn shortest<const N: usize>(waits: [Option<Duration>; N]) -> Option<Duration> {
    waits.into_iter().flatten().min()
}

/// Waits for epoll events. A signal that interrupts the wait counts as a wait without events.
fn poll(epoll: &Epoll, events: &mut [EpollEvent], wait: Option<Duration>) -> io::Result<usize> {
    match epoll_wait(epoll, events, wait) {
        Ok(count) => Ok(count),
        Err(nix::errno::Errno::EINTR) => Ok(0),
        Err(error) => Err(error.into()),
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
    let Some(network) = network else {
        effects.session.clear();
        effects.outbox.clear();
        return;
    };
    for step in effects.session.drain(..) {
        network.net.step_session(step);
    }
    if !env.ring_seq_is_pending() {
        network.send(&mut effects.outbox);
    }
}
