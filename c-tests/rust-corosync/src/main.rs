//! Calls the API of the public crate rust-corosync, service by service, as the crate's own test programs do, and prints
//! the results and notifications. The output must be the same on evensong and on corosync.

use std::cell::Cell;
use std::time::{Duration, Instant};

use rust_corosync::{cfg, cmap, cpg, quorum, votequorum, CsError, DispatchFlags, NodeId, TrackFlags};

type Result<T> = std::result::Result<T, CsError>;

/// An arbitrary context value, which a handle must return unchanged.
const CONTEXT: u64 = 0x1234_5678_9abc;
const DEVICE: &str = "device of a test";
/// Longest wait for an event.
const TIMEOUT: Duration = Duration::from_secs(20);

thread_local! {
    /// The number of callbacks since the last `wait_for` returned.
    static EVENTS: Cell<u32> = const { Cell::new(0) };
}

/// Prints and counts a callback.
fn report(line: String) {
    println!("  {line}");
    EVENTS.set(EVENTS.get() + 1);
}

/// Dispatches until there have been `events` callbacks.
fn wait_for(events: u32, dispatch: impl Fn() -> Result<()>) -> Result<()> {
    let deadline = Instant::now() + TIMEOUT;
    while EVENTS.get() < events {
        match dispatch() {
            Ok(()) | Err(CsError::CsErrTryAgain) => {}
            Err(error) => return Err(error),
        }
        if Instant::now() > deadline {
            return Err(CsError::CsErrTimeout);
        }
        std::thread::sleep(Duration::from_millis(2));
    }
    EVENTS.set(0);
    Ok(())
}

fn groups() -> Result<()> {
    let own = |address: &cpg::Address| (address.nodeid, address.pid == std::process::id());
    let model = cpg::ModelData::ModelV1(cpg::Model1Data {
        flags: cpg::Model1Flags::None,
        deliver_fn: Some(|_, group, node, _, message, length| {
            report(format!("{group}: {node} says {}, {length} bytes", String::from_utf8_lossy(message)));
        }),
        confchg_fn: Some(|_, group, members, left, joined| {
            report(format!("{group}: {} members, {} left, {} joined", members.len(), left.len(), joined.len()));
        }),
        totem_confchg_fn: Some(|_, _, members| report(format!("ring of {members:?}"))),
    });
    let handle = cpg::initialize(&model, 0)?;
    cpg::context_set(&handle, CONTEXT)?;
    println!("context: {}", cpg::context_get(&handle)? == CONTEXT);
    cpg::join(&handle, "rust")?;
    wait_for(1, || cpg::dispatch(&handle, DispatchFlags::OneNonblocking))?;
    println!(
        "node {}, members {:?}",
        cpg::local_get(&handle)?,
        cpg::membership_get(&handle, "rust")?.iter().map(own).collect::<Vec<_>>()
    );
    for member in cpg::CpgIterStart::new(&handle, "", cpg::CpgIterType::All)? {
        println!("{} on {}", member.group, member.nodeid);
    }
    println!("largest {}, held back {}", cpg::max_atomic_msgsize_get(&handle)?, cpg::flow_control_state_get(&handle)?);
    cpg::mcast_joined(&handle, cpg::Guarantee::TypeAgreed, b"hello")?;
    wait_for(1, || cpg::dispatch(&handle, DispatchFlags::One))?;
    cpg::leave(&handle, "rust")?;
    println!("descriptor: {}", cpg::fd_get(&handle)? > 2);
    cpg::finalize(&handle)
}

fn keys() -> Result<()> {
    let handle = cmap::initialize(cmap::Map::Icmap)?;
    cmap::set_u8(&handle, "rust.byte", 7)?;
    cmap::set_i16(&handle, "rust.short", -789)?;
    cmap::set_number(&handle, "rust.float", 3.25_f32)?;
    cmap::set_string(&handle, "rust.text", "a text")?;
    cmap::set_binary(&handle, "rust.bytes", &[1, 0, 255])?;
    cmap::inc(&handle, "rust.byte")?;
    let notify = cmap::NotifyCallback {
        notify_fn: Some(|_, _, event, key, old, new, _| report(format!("{event}: {key}, {old} before, {new} now"))),
    };
    let kinds = cmap::TrackType::MODIFY | cmap::TrackType::ADD | cmap::TrackType::DELETE;
    let tracker = cmap::track_add(&handle, "rust.byte", kinds, &notify, CONTEXT)?;
    cmap::dec(&handle, "rust.byte")?;
    wait_for(1, || cmap::dispatch(&handle, DispatchFlags::OneNonblocking))?;
    cmap::track_delete(&handle, tracker)?;
    for item in cmap::CmapIterStart::new(&handle, "rust.")? {
        println!("{item:?}");
    }
    println!("{} {}", cmap::get(&handle, "totem.cluster_name")?, cmap::get(&handle, "totem.version")?);
    println!("{:?}", cmap::get(&handle, "rust.nothing").err());
    cmap::finalize(&handle)?;
    let stats = cmap::initialize(cmap::Map::Stats)?;
    println!("figures: {}", cmap::CmapIterStart::new(&stats, "stats.srp.")?.into_iter().count() > 20);
    Ok(())
}

fn control() -> Result<()> {
    let callbacks = cfg::Callbacks {
        corosync_cfg_shutdown_callback_fn: Some(|handle, _| {
            report(format!("no shutdown, please: {:?}", cfg::reply_to_shutdown(handle, cfg::ShutdownReply::No)));
        }),
    };
    let (handle, asked) = (cfg::initialize(&callbacks)?, cfg::initialize(&callbacks)?);
    println!("node {}", cfg::local_get(&handle)?);
    let status = cfg::node_status_get(&handle, NodeId::from(2_u32), cfg::NodeStatusVersion::V1)?;
    println!("node {}: reachable {}, remote {}", status.nodeid, status.reachable, status.remote);
    for link in status.link_status.iter().filter(|link| link.enabled) {
        println!("  connected {}, {} to {}", link.connected, link.src_ipaddr, link.dst_ipaddr);
    }
    cfg::track_start(&asked, cfg::TrackFlags::None)?;
    // `try_shutdown` blocks until the vote is over, so another thread must dispatch the voter's callback.
    let voter = std::thread::spawn(move || wait_for(1, || cfg::dispatch(&asked, DispatchFlags::OneNonblocking)));
    let outcome = cfg::try_shutdown(&handle, cfg::ShutdownFlags::Request);
    voter.join().map_err(|_| CsError::CsErrRustCompat)??;
    println!("shutdown: {outcome:?}");
    println!("descriptor: {}", cfg::fd_get(&handle)? > 2);
    cfg::finalize(&handle)
}

fn quorum() -> Result<()> {
    let model = quorum::ModelData::ModelV1(quorum::Model1Data {
        flags: quorum::Model1Flags::None,
        quorum_notification_fn: Some(|_, quorate, _, members| report(format!("quorate {quorate}: {members:?}"))),
        nodelist_notification_fn: Some(|_, _, members, joined, left| {
            report(format!("members {members:?}, joined {joined:?}, left {left:?}"));
        }),
    });
    let (handle, kind) = quorum::initialize(&model, 0)?;
    quorum::context_set(&handle, CONTEXT)?;
    println!(
        "kind {}, context {}, quorate {}",
        kind as u32,
        quorum::context_get(&handle)? == CONTEXT,
        quorum::getquorate(&handle)?
    );
    quorum::trackstart(&handle, TrackFlags::Changes)?;
    wait_for(2, || quorum::dispatch(&handle, DispatchFlags::OneNonblocking))?;
    quorum::trackstop(&handle)?;
    quorum::finalize(&handle)
}

fn votes() -> Result<()> {
    let handle = votequorum::initialize(&votequorum::Callbacks {
        quorum_notification_fn: Some(|_, _, quorate, nodes| report(format!("quorate {quorate}: {nodes:?}"))),
        nodelist_notification_fn: Some(|_, _, _, members| report(format!("members {members:?}"))),
        expectedvotes_notification_fn: Some(|_, _, votes| report(format!("expected {votes}"))),
    })?;
    votequorum::qdevice_register(&handle, DEVICE)?;
    let info = votequorum::get_info(&handle, NodeId::from(1_u32))?;
    println!(
        "node {} is {:?}: {} votes, {} of {} expected, {} needed, flags {:#x}, device {}",
        info.node_id,
        info.node_state,
        info.node_votes,
        info.node_expected_votes,
        info.highest_expected,
        info.quorum,
        info.flags.bits(),
        info.qdevice_name
    );
    votequorum::qdevice_unregister(&handle, DEVICE)?;
    votequorum::trackstart(&handle, CONTEXT, TrackFlags::Changes)?;
    wait_for(2, || votequorum::dispatch(&handle, DispatchFlags::OneNonblocking))?;
    println!("{:?}", votequorum::set_expected(&handle, 1));
    votequorum::finalize(&handle)
}

fn main() -> Result<()> {
    for (name, service) in [
        ("cpg", groups as fn() -> Result<()>),
        ("cmap", keys),
        ("cfg", control),
        ("quorum", quorum),
        ("votequorum", votes),
    ] {
        println!("{name}");
        service()?;
    }
    Ok(())
}
