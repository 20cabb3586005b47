//! The one loop that owns all protocol state and the only place that waits.
//!
//! A turn serves every active client for a bounded number of requests and takes what came from
//! other nodes, then makes what was delivered visible, ringing each client at most once.
//! Without work it spins as long as that has paid off lately, then announces to every client
//! that it sleeps and waits for a doorbell, a frame, a signal, a new client or a deadline. Idle
//! it uses no processor time at all.
//!
//! `network` has the part about other nodes, `arrivals` that about clients on their way in, `leaving` about those on their way out,
//! `errands` what others do meanwhile, `delays` what is told when the loop runs late, `state` tells the
//! log how things are, `sentinel` looks after the child process.

mod arrivals;
mod calls;
mod clock;
mod delays;
mod duty_cycle;
mod errands;
mod iteration;
mod leaving;
mod neighbour;
mod network;
mod outputs;
mod run_dir;
mod sentinel;
mod state;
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

use self::calls::Calls;
use self::clock::Clock;
use self::delays::Delays;
use self::duty_cycle::DutyCycle;
use self::errands::Reading;
use self::leaving::Leaving;
use self::neighbour::Neighbour;
use self::outputs::Outputs;
use self::throttle::Throttle;
use crate::config::Source;
use crate::effects::Effects;
use crate::errands::{Errand, Errands};
use crate::health::Health;
use crate::history::{event, Record};
use crate::ipc::{Acceptor, Listener, Liveness, Load, Now, Requests, Server, Submitted};
use crate::net::Transport;
use crate::process::RunDir;
use crate::sentinel::Sentinel;
use crate::sys::scheduling::{cpu_time, is_real_time};
use crate::sys::wait::epoll_wait;
use crate::watchdog::Watchdog;
use network::Network;

/// Turns between two looks at the descriptors while there is work.
const TURNS_PER_LOOK: u32 = 64;
/// The same in time. On a starved host those turns take seconds, for which the timers of the transport would stand still.
const LOOK_INTERVAL: Duration = Duration::from_millis(5);
/// Turns without a request after which a client is no longer looked at every turn.
const IDLE_TURNS: u32 = 512;
/// Longest sleep while a request waits for a reader, for synchronization or for the token.
const RETRY: Duration = Duration::from_millis(25);
/// Longest sleep in which busy clients need not ring, as others have the token: it comes before, as a rule, and
/// nothing of theirs can go out until then. A bell for each message would cost both sides more than the message.
const TOKEN_SOON: Duration = Duration::from_micros(500);
/// Longest sleep while frames wait for the ring sequence number to be stored.
const STORE_POLL: Duration = Duration::from_millis(1);
/// Most connections that one poll closes.
const CLOSES_MAX: u64 = 8;
/// Time for serving clients before the network and the timers get their turn, however many clients there are.
const SERVE_BUDGET: Duration = Duration::from_millis(5);
/// Most events taken from one look at the descriptors.
const EVENTS_MAX: usize = 64;
/// How often a spinning loop looks at its descriptors.
const SPIN_LOOK: Duration = Duration::from_micros(2);
/// Least time between two polls of a flooding client, each of which takes cache lines away from it.
const STREAM_POLL: Duration = Duration::from_micros(2);
/// Least time that the loop spins for the next request.
const SPIN_MIN: Duration = Duration::from_micros(1);

/// How long services may take to say that the node leaves; the ring may be broken.
const LEAVE_MAX: Duration = Duration::from_secs(2);
const TOKEN_LISTENER: u64 = 0;
const TOKEN_SIGNALS: u64 = 1;
const TOKEN_NET: u64 = 2;
const TOKEN_ERRANDS: u64 = 3;
const TOKEN_SENTINEL: u64 = 4;
const TOKEN_CLOCK: u64 = 5;
const TOKEN_RUN_DIR: u64 = 6;
const TOKEN_CLIENT: u64 = 1 << 32;

/// What the loop needs from the process around it.
pub trait Surroundings {
    /// One line for the log.
    fn log(&mut self, level: LogLevel, subsystem: &'static str, text: &str);
    /// Clients can connect now.
    fn ready(&mut self) -> io::Result<()>;
    /// Starts the sentinel process of this node.
    fn start_sentinel(&mut self, node: u32) -> io::Result<Sentinel>;
    /// Starts to store a ring sequence number.
    fn store_ring_seq(&mut self, seq: u64);
    /// Whether frames must still wait for that.
    fn ring_seq_is_pending(&mut self) -> bool;
    /// Stores the most votes that were ever expected.
    fn store_expected_votes(&mut self, votes: u32);
    /// Records the promises of the stopped node for its successor.
    fn leave_promises(&mut self, promises: Inherited);
    /// Opens the log's files again.
    fn reopen_logs(&mut self);
    /// The log does as the map says from now on.
    fn follow_log(&mut self, map: &Map);
    /// Where the configuration comes from.
    fn source(&self) -> Source;
    /// Where state is kept.
    fn state_dir(&self) -> PathBuf;
    /// Where the native socket is.
    fn run_dir(&self) -> &Arc<RunDir>;
}

/// The loop and all it owns.
pub struct EventLoop<S: Surroundings> {
    node: Node,
    ipc: Server,
    acceptor: Acceptor,
    /// Events of descriptors since the start.
    events_handled: u64,
    signals: SignalFd,
    epoll: Epoll,
    active: Vec<(ClientId, u32)>,
    /// Where in `active` the next iteration continues a pass that exceeded [`SERVE_BUDGET`].
    resume_at: Option<usize>,
    /// Clients have sent something since the loop last slept.
    fed: bool,
    leaving: Vec<Leaving>,
    network: Option<Network>,
    requests: Requests,
    outputs: Outputs,
    errands: Errands,
    reading: Reading,
    delays: Delays,
    around: S,
    clock: Clock,
    neighbour: Neighbour,
    calls: Calls,
    spin: Duration,
    duty_cycle: DutyCycle,
    /// Requests served in this turn and in the previous one.
    served: [u32; 2],
    refusals: Throttle,
    disconnects: Throttle,
    /// Set when the loop is to end: what the daemon ends with.
    stop: Option<u8>,
    /// Fed while the loop runs, if there is one.
    watchdog: Option<Watchdog>,
    sentinel: Option<Sentinel>,
}

impl<S: Surroundings> EventLoop<S> {
    /// Sets the loop up; clients can connect as soon as it runs. The first of the `listeners` is the native one.
    pub fn new(
        node: Node,
        ipc: Server,
        listeners: Vec<Listener>,
        signals: SignalFd,
        net: Option<Box<dyn Transport>>,
        health: Health,
        around: S,
    ) -> io::Result<EventLoop<S>> {
        let epoll = Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)?;
        let acceptor = Acceptor::new(listeners)?;
        epoll.add(&acceptor, EpollEvent::new(EpollFlags::EPOLLIN, TOKEN_LISTENER))?;
        epoll.add(&signals, EpollEvent::new(EpollFlags::EPOLLIN, TOKEN_SIGNALS))?;
        if let Some(net) = &net {
            epoll.add(net, EpollEvent::new(EpollFlags::EPOLLIN, TOKEN_NET))?;
        }
        let errands = Errands::new()?;
        epoll.add(&errands, EpollEvent::new(EpollFlags::EPOLLIN, TOKEN_ERRANDS))?;
        let clock = Clock::new()?;
        epoll.add(&clock, EpollEvent::new(EpollFlags::EPOLLIN, TOKEN_CLOCK))?;
        let now = Instant::now();
        Ok(EventLoop {
            neighbour: Neighbour::default(),
            calls: Calls::default(),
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
            fed: false,
            leaving: Vec::new(),
            network: net.map(Network::new),
            requests: Requests::default(),
            outputs: Outputs::new(health),
            errands,
            reading: Reading::default(),
            delays: Delays::default(),
            around,
            clock,
            refusals: Throttle::new(5, "connections were refused"),
            disconnects: Throttle::new(10, "connections were closed"),
            stop: None,
            watchdog: None,
            sentinel: None,
        })
    }

    /// Runs until a signal or the node asks to stop, then leaves in order; returns what the daemon
    /// ends with.
    pub fn run(&mut self) -> io::Result<u8> {
        self.start_sentinel();
        self.network_clock();
        self.input(Input::Start);
        // Clients learn of the first ring without any frame.
        while self.around.ring_seq_is_pending() {
            std::thread::sleep(STORE_POLL);
        }
        self.watch_run_dir()?;
        self.around.ready()?;
        self.watchdog = Watchdog::begin(self.node.map(), self.errands.bell());
        let mut turns = (0, Instant::now());
        let status = loop {
            if let Some(status) = self.stop {
                break status;
            }
            self.step(&mut turns)?;
        };
        // Pacemaker's cts-lab waits for this line.
        self.around.log(LogLevel::Notice, "SERV", "Unloading all Corosync service engines.");
        self.input(Input::Leave);
        let until = Instant::now() + LEAVE_MAX;
        while !self.node.has_taken_leave() && Instant::now() < until {
            self.step(&mut turns)?;
        }
        // The last frames, which say that this node leaves, are sent as part of it.
        self.input(Input::Stop);
        self.around.leave_promises(self.node.promises(self.now().core));
        self.ipc.clients.flush();
        // Whoever was killed by others is not to come back by itself.
        if let Some(watchdog) = self.watchdog.take().filter(|_| status == 0) {
            watchdog.disarm();
        }
        Ok(status)
    }

    /// One turn, and what is to be waited for after it. `turns`: those since the last poll, and when the first began.
    fn step(&mut self, turns: &mut (u32, Instant)) -> io::Result<()> {
        let now = self.now();
        self.outputs.iterations.start(now.system);
        if let Some(sentinel) = &self.sentinel {
            sentinel.beat(self.clock.boot_time(now));
        }
        let worked = self.turn(now);
        self.pause(now.system);
        *turns = (turns.0 + 1, if turns.0 == 0 { now.system } else { turns.1 });
        let is_due = turns.0 >= TURNS_PER_LOOK || now.system.saturating_duration_since(turns.1) >= LOOK_INTERVAL;
        if worked && !is_due && self.resume_at.is_none() {
            return Ok(());
        }
        turns.0 = 0;
        if worked {
            return self.look(Some(Duration::ZERO));
        }
        if !self.spin_for_work()? {
            self.sleep()?;
        }
        Ok(())
    }

    /// Pauses after the turn that began at `start`, if that pays off.
    fn pause(&mut self, start: Instant) {
        if let Some(pause) = self.duty_cycle.pause(start, cpu_time).filter(|_| is_real_time()) {
            self.ipc.clients.wake_deferred();
            std::thread::sleep(pause);
        }
        let streaming = !self.served.contains(&0) && self.served != [1, 1];
        if streaming && !self.node.builds_frames() && !self.neighbour.is_in_the_way() {
            while start.elapsed() < STREAM_POLL.min(self.ipc.limits().spin_max) {
                std::hint::spin_loop();
            }
        }
    }

    fn now(&self) -> Now {
        self.clock.now()
    }

    /// Feeds an input that has no message with it.
    fn input(&mut self, input: Input) {
        let now = self.now();
        self.node.handle(input, now.core);
        self.route();
        self.settle();
    }

    /// Routes outputs that carry no payload of a client.
    fn route(&mut self) {
        self.outputs.route(&mut self.node, &mut self.ipc, Submitted::default());
    }

    /// Does what the last inputs left to do outside of the clients.
    fn settle(&mut self) {
        let effects = &mut self.outputs.effects;
        ship(effects, &mut self.network, &mut self.around);
        if let Some(votes) = effects.expected_votes.take() {
            self.around.store_expected_votes(votes);
        }
        for event in effects.log.drain(..) {
            self.around.log(event.level, event.subsystem, &event.text);
        }
        if let Some((reason, status)) = effects.shutdown.take() {
            self.around.log(LogLevel::Notice, "MAIN", &format!("Shutting down: {reason}"));
            self.shut_down(status, format!("Stopping: {reason}"));
        }
        self.begin_errands();
        if self.outputs.effects.sentinel.is_some() {
            self.tend_sentinel();
        }
    }

    fn shut_down(&mut self, status: u8, text: String) {
        if self.stop.replace(status).is_none() {
            self.outputs.health.history.add(Record::new(event::STOP, text));
        }
    }

    /// Serves every active client once, then takes what other nodes sent; whether anything was
    /// done. Clients come first: what they want sent can go with the token that may be waiting.
    fn turn(&mut self, now: Now) -> bool {
        self.served = [0, self.served[0]];
        self.detect_pause(now.system);
        let due = self.tick_is_due(now);
        self.ipc.tick(now);
        self.route();
        let first = self.resume_at.take().unwrap_or(0);
        let mut worked = self.serve_from(first, now);
        // Frames that requests brought about: a token that is being held goes on at once.
        self.settle();
        worked |= self.hear();
        // Something that came meanwhile may be what was waited for.
        if due && self.tick_is_due(now) {
            self.input(Input::Tick);
            // It may have made space in front of the token.
            worked = true;
            self.ipc.clients.flush();
        }
        self.close_marked();
        if self.outputs.health.is_due(now.system) {
            let now = self.now();
            self.outputs.router(&mut self.network).review(&mut self.node, &self.ipc, (now.system, now.core));
            self.route();
            self.settle();
        }
        // The clients before `first` have not been served since the network was.
        worked || first > 0 || self.resume_at.is_some()
    }

    /// Serves every active client once more, if the budget allows; whether any had sent something.
    fn serve_active(&mut self, now: Now) -> bool {
        self.resume_at.is_none() && self.serve_from(0, now)
    }

    /// Continues a pass over the active clients at index `at`; whether any had sent something.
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
            if let Some(client) = self.ipc.clients.get(id).filter(|_| took) {
                self.calls.on_request(client.connection.is_call_and_reply());
            }
            paced |= served.wait == Some(Wait::Paced);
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
                (self.resume_at, self.fed) = (Some(at), true);
                return true;
            }
        }
        worked |= self.serve_leaving();
        if worked && paced {
            // Senders that missed this release get the next one.
            self.active.sort_by_key(|(_, idle)| *idle == 0);
        }
        self.fed |= worked;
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

    /// Spins for a while, as long as that has paid off lately. True: there is work. Not while other nodes
    /// have the token: what comes next takes them longer, and others may need the processor.
    fn spin_for_work(&mut self) -> io::Result<bool> {
        let start = Instant::now();
        let limit = self.spin;
        let (mut look, handled) = (SPIN_LOOK, self.events_handled);
        let ready = |(id, _): &(ClientId, u32)| self.ipc.clients.get(*id).is_some_and(|client| client.wait.is_none());
        let is_in_the_way = self.neighbour.is_in_the_way() || !self.calls.may_spin();
        if !self.active.iter().any(ready) || !self.node.has_token() || is_in_the_way {
            return Ok(false);
        }
        loop {
            for _ in 0..16 {
                std::hint::spin_loop();
            }
            if self.ipc.has_reports() || self.anything_waits() || self.anything_heard() {
                self.calls.on_work_found();
                self.spin = (limit * 2).min(self.ipc.limits().spin_max);
                return Ok(true);
            }
            let spun = start.elapsed();
            self.ipc.clients.poll_deferred(start + spun);
            if spun >= limit && !self.ipc.clients.has_deferred() {
                if limit == self.ipc.limits().spin_max && self.calls.on_spin_failed() {
                    self.neighbour.step_aside();
                }
                // An event may leave work that only a turn does, such as closing a faulty connection.
                return Ok(self.events_handled != handled);
            }
            // A client may wait for the answer to a bell.
            if spun >= look {
                self.look(Some(Duration::ZERO))?;
                look = spun + SPIN_LOOK;
            }
        }
    }

    fn anything_waits(&mut self) -> bool {
        let clients = &mut self.ipc.clients;
        self.active.iter().any(|(id, _)| {
            clients.get(*id).is_some_and(|client| client.wait.is_none() && client.connection.has_request())
        })
    }

    /// Announces to all active clients that they must ring, then waits.
    fn sleep(&mut self) -> io::Result<()> {
        // Nobody would look after them.
        self.ipc.clients.wake_deferred();
        let now = self.now();
        let timers = [
            self.node.next_deadline().map(|deadline| Duration::from_nanos(deadline.since(now.core).0)),
            self.ipc.deadline().map(|due| due.saturating_duration_since(now.system)),
        ];
        if std::mem::take(&mut self.fed) && self.node.awaits_token() {
            return self.look(timers.into_iter().flatten().chain([TOKEN_SOON]).min());
        }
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
            return self.look(Some(Duration::ZERO));
        }
        let waits = [
            self.network.as_ref().and_then(|network| network.wait(now.system)),
            self.longest_sleep(),
            self.sentinel.as_ref().and_then(Sentinel::longest_sleep),
            // The last turn may have decided to stop, and a lone node has no timers.
            (retry || self.stop.is_some()).then_some(RETRY),
            (!self.outputs.effects.outbox.is_empty()).then_some(STORE_POLL),
            self.acceptor.deadline().map(|due| due.saturating_duration_since(now.system)),
            self.outputs.health.deadline().map(|due| due.saturating_duration_since(now.system)),
        ];
        self.look(waits.into_iter().chain(timers).flatten().min())?;
        self.learn_from_sleep(now.system.elapsed());
        Ok(())
    }

    /// A sleep that was shorter than the longest spin should have been a spin; a long one makes
    /// the next spin shorter. What the spins themselves saw cannot tell: once they are short,
    /// they all fail, also when the next request is always just a little later.
    fn learn_from_sleep(&mut self, slept: Duration) {
        let most = self.ipc.limits().spin_max;
        self.spin = if slept < most { self.spin * 4 } else { self.spin / 2 }.clamp(SPIN_MIN.min(most), most);
    }

    /// Waits for descriptors, at most `wait` (`None`: for ever), and handles what they tell.
    fn look(&mut self, wait: Option<Duration>) -> io::Result<()> {
        let mut events = [EpollEvent::empty(); EVENTS_MAX];
        let asleep = (wait != Some(Duration::ZERO)).then(Instant::now);
        if let Some(since) = asleep {
            self.outputs.iterations.stop(since);
        }
        let count = match epoll_wait(&self.epoll, &mut events, wait) {
            Ok(count) => count,
            Err(nix::errno::Errno::EINTR) => 0,
            Err(error) => return Err(error.into()),
        };
        if let Some(since) = asleep {
            let now = Instant::now();
            self.outputs.iterations.start(now);
            self.outputs.health.on_wakeup((now - since).saturating_sub(wait.unwrap_or(Duration::MAX)), now);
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
                TOKEN_NET => self.attend(),
                TOKEN_ERRANDS => self.end_errands(),
                TOKEN_SENTINEL => self.sentinel.iter_mut().for_each(Sentinel::on_hangup),
                TOKEN_RUN_DIR => self.errands.begin(Errand::RestoreRunDir(Arc::clone(self.around.run_dir()))),
                TOKEN_CLOCK => self.clock.acknowledge(),
                // Closing a connection frees megabytes. The next poll reports the remaining ones again.
                _ if self.ipc.clients.stats().closed >= closed + CLOSES_MAX => {}
                token => self.on_client_ready(ClientId(token as u32)),
            }
        }
        if self.acceptor.deadline().is_some_and(|due| due <= Instant::now()) {
            self.accept_some();
        }
        self.network_clock();
        self.tend_sentinel();
        Ok(())
    }

    fn take_signals(&mut self) {
        while let Ok(Some(info)) = self.signals.read_signal() {
            match Signal::try_from(info.ssi_signo as i32) {
                Ok(Signal::SIGHUP) => self.reread(),
                Ok(Signal::SIGUSR1 | Signal::SIGUSR2) => self.tell_state(),
                other => {
                    let name = other.map_or("signal", Signal::as_str);
                    let text = format!("Node was shut down by a signal ({name})");
                    self.around.log(LogLevel::Notice, "MAIN", &text);
                    self.shut_down(0, format!("Stopping on {name}"));
                }
            }
        }
    }

    /// Reads the configuration again, on this node only, and opens the log's files again.
    fn reread(&mut self) {
        self.around.reopen_logs();
        self.read_configuration();
        if let Some(network) = &mut self.network {
            network.net.refresh(Instant::now());
        }
    }

    fn on_client_ready(&mut self, id: ClientId) {
        match self.ipc.clients.with(id, |client| Ok((client.connection.on_ready()?, client.connection.cpu()))) {
            Some((Liveness::HungUp, _)) => self.gone(id),
            Some((Liveness::Open, cpu)) => {
                self.neighbour.rung_from(cpu);
                self.ipc.poll_reader(id);
                self.activate(id);
            }
            None => {}
        }
    }
}

/// Sends what is to be sent. The number of a ring is stored before the frames behind it go out.
fn ship<S: Surroundings>(effects: &mut Effects, network: &mut Option<Network>, around: &mut S) {
    if let Some(seq) = effects.ring_seq.take() {
        around.store_ring_seq(seq);
    }
    for step in effects.session.drain(..) {
        network.iter_mut().for_each(|network| network.net.step_session(step.clone()));
    }
    match network {
        Some(_) if around.ring_seq_is_pending() => {}
        Some(network) => network.send(&mut effects.outbox),
        None => effects.outbox.clear(),
    }
}
