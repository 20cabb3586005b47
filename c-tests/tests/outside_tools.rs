//! Log phrases, cmap keys and process properties on which external tools rely. Each check names such a tool, and runs
//! on corosync too.

use std::time::Duration;

use c_tests::lab::{Config, Engine, Lab};

const ENGINES: [Engine; 2] = [Engine::Evensong, Engine::Corosync];

/// The tools that search the log for a line, and the parts of that line.
type Phrase = (&'static str, &'static [&'static str]);

const START: [Phrase; 6] = [
    ("crm history, crm_report", &["Corosync Cluster Engine", "starting up"]),
    ("cts-lab, crm_report", &["Initializing transport"]),
    ("log monitors", &["A new membership (", ") was formed. Members joined: "]),
    ("log monitors", &["Members[2]: 1 2"]),
    ("log monitors", &["This node is within the primary component"]),
    ("log monitors", &["Completed service synchronization, ready to provide service."]),
];
/// Corosync logs the second phrase only if it happens to read a join before its timers run, so only evensong is checked
/// for it.
const PAUSE: [Phrase; 2] =
    [("log monitors", &["Corosync main process was not scheduled"]), ("crm_report", &["Process pause detected"])];
const FAILURE: [Phrase; 4] = [
    ("log monitors", &["Token has not been received in "]),
    ("log monitors", &["A processor failed, forming new configuration"]),
    ("log monitors", &["Failed to receive the leave message. failed: 2"]),
    ("log monitors", &["This node is within the non-primary component"]),
];
const STOP: [Phrase; 2] = [
    ("cts-lab", &["Unloading all Corosync service engines"]),
    ("crm history, crm_report", &["Corosync Cluster Engine exiting normally"]),
];

fn form(engine: Engine, config: Config) -> Option<Lab> {
    let lab = Lab::new(2).filter(|_| engine.is_available())?;
    lab.configure(config.section("quorum {\n  provider: corosync_votequorum\n}"));
    lab.form(&[engine; 2]);
    Some(lab)
}

fn await_phrases(lab: &Lab, node: usize, phrases: &[Phrase]) {
    for (reader, parts) in phrases {
        let is_logged = || lab.node(node).log().lines().any(|line| parts.iter().all(|part| line.contains(part)));
        lab.wait_until(&format!("{reader} would find {parts:?}"), is_logged);
    }
}

/// cts-lab, `crm_report` and `crm history` search the log for these phrases.
#[test]
fn the_log_has_the_phrases_that_tools_search_for() {
    for engine in ENGINES {
        let Some(lab) = form(engine, Config::default().token(1000)) else { continue };
        await_phrases(&lab, 1, &START);
        lab.node(2).pause();
        await_phrases(&lab, 1, &FAILURE);
        std::thread::sleep(Duration::from_millis(500));
        lab.node(2).resume();
        await_phrases(&lab, 2, if engine == Engine::Corosync { &PAUSE[..1] } else { &PAUSE });
        lab.wait_for_ring(&[1, 2]);
        lab.node(1).stop();
        await_phrases(&lab, 1, &STOP);
    }
}

/// Trento, SUSE's cluster checker, compares several of these keys with the recommended values, and crmsh derives
/// fencing timeouts from them. The keys must show the settings, and not the adaptive window.
#[test]
fn the_runtime_configuration_is_that_of_corosync() {
    let config = Config::default().token(5000).totem("max_messages: 20").totem("window_size: 70").totem("join: 60");
    let keys =
        ENGINES.map(|engine| Some(form(engine, config.clone())?.node(1).tool("corosync-cmapctl runtime.config.")));
    let [Some(evensong), corosync] = keys else { return };
    assert!(
        evensong.contains("totem.max_messages (u32) = 20\n") && evensong.contains("window_size (u32) = 70\n"),
        "{evensong}"
    );
    let missing =
        corosync.iter().flat_map(|keys| keys.lines()).filter(|line| !evensong.lines().any(|own| own == *line));
    assert_eq!(Vec::from_iter(missing), [""; 0], "{evensong}");
}

/// cts-lab and crm_report look for core files in the state directory.
#[test]
fn a_daemon_in_the_foreground_changes_to_its_state_directory() {
    for lab in ENGINES.into_iter().filter_map(|engine| form(engine, Config::default())) {
        let directory = std::fs::read_link(format!("/proc/{}/cwd", lab.node(1).pid())).expect("the daemon runs");
        assert!(directory.ends_with("var/lib/corosync"), "{}", directory.display());
    }
}
