//! The table of faults that `main.rs` injects one at a time, each with the diagnosis that it expects.
//!
//! Unless a row says otherwise, the fault is on node 3 of an encrypted ring with two links. The rows guard against a
//! status that is healthy despite a fault, and against wrong advice.

use std::time::Duration;

use c_tests::lab::{Config, Engine, DEEP_QUEUE};
use nix::sys::signal::Signal;

use crate::scene::{knet, one_link, udpu, Scene, FILE, KEY};

/// A problem as `evensong status --json` lists it: its kind, and the nodes that it names.
pub type Shown = (&'static str, &'static [u32]);

pub struct Fault {
    pub name: &'static str,
    pub config: fn() -> Config,
    pub prepare: fn(&mut Scene),
    pub inject: fn(&mut Scene),
    pub repair: fn(&mut Scene),
    /// The problem that nodes 1 and 2 must list, and node 3 too if `third` is `None`.
    pub shown: Shown,
    /// Text that must appear in the problem's description or advice.
    pub words: &'static str,
    /// Text that must appear in the log, if it differs from `words`.
    pub logged: Option<&'static str>,
    /// Other kinds of problem that the fault may cause.
    pub also: &'static [&'static str],
    /// What node 3 must list. With `None` it must list the same problems as the others. With `Some(Some(problem))` it
    /// is outside the ring and must list that problem. With `Some(None)` it cannot be queried.
    pub third: Option<Option<Shown>>,
}

/// Node 3 cannot be queried.
const GONE: Option<Option<Shown>> = Some(None);
/// Node 3 reports that it has no contact with the others.
const CUT_OFF: Option<Option<Shown>> = Some(Some(("no_contact", &[3])));

/// Node 3 is outside the ring and lists this problem.
const fn third_shows(shown: Shown) -> Option<Option<Shown>> {
    Some(Some(shown))
}

/// The template for a fault that is repaired by restarting node 3 with the correct files. The rows of the table take
/// their defaults from this template or one of the following.
const RESTART: Fault = Fault {
    name: "",
    config: knet,
    prepare: |_| {},
    inject: |_| {},
    repair: |scene| scene.restart_with(Scene::restore_files),
    shown: ("", &[3]),
    words: "",
    logged: None,
    also: &[],
    third: None,
};
/// The template for a fault that is repaired by restoring the files, without a reload or restart.
const FILES: Fault = Fault { repair: |scene| scene.restore_files(), ..RESTART };
/// The template for a fault that is repaired by restoring the files and reloading.
const RELOAD: Fault = Fault {
    repair: |scene| {
        scene.restore_files();
        scene.run_advised(3, "corosync-cfgtool");
    },
    ..RESTART
};
/// The template for a configuration change that is kept, and applied in the way that `evensong status` advises.
const ADVISED: Fault = Fault { repair: Scene::apply_as_advised, ..RESTART };
const NETWORK: Fault = Fault {
    repair: |scene| {
        scene.lab.heal();
        (1..=3).for_each(|node| scene.lab.loss(node, 0));
    },
    ..RESTART
};
const FIREWALL: Fault = Fault { repair: |scene| scene.shell("nft delete table inet f"), ..RESTART };
const MOUNT: Fault =
    Fault { repair: |scene| scene.shell("umount -l /var/lib/corosync"), shown: ("state_dir", &[3]), ..RESTART };
const DEVICE: Fault = Fault {
    config: || {
        knet().section(
            "quorum {\n  device {\n    model: net\n    votes: 1\n    timeout: 3000\n    sync_timeout: 3000\n  }\n}",
        )
    },
    prepare: |scene| (1..=3).for_each(|node| scene.device(node, "1")),
    repair: |scene| {
        scene.running.truncate(2);
        scene.device(3, "1");
    },
    ..RESTART
};
const CLIENTS: Fault = Fault { repair: |scene| scene.running.clear(), ..RESTART };
const OUTDATED: Fault = Fault {
    config: || knet().totem("config_version: 2"),
    inject: |scene| scene.restart_edited("config_version: 2", "config_version: 1"),
    shown: ("outdated", &[3]),
    words: "its config_version is 1, not 2",
    third: GONE,
    ..RESTART
};
const WRONG_KEY: Fault = Fault {
    shown: ("wrong_key", &[3]),
    words: "from node1 to node3",
    third: third_shows(("wrong_key", &[3])),
    ..RESTART
};
const PAIR: Fault = Fault {
    inject: |scene| scene.lab.cut(1, 3),
    shown: ("partial_connectivity", &[1, 3]),
    words: "no two-way connectivity between node1 and node3",
    third: third_shows(("partial_connectivity", &[1, 3])),
    ..NETWORK
};
const CABLE: Fault = Fault {
    inject: |scene| scene.lab.split(&[&[1, 2], &[3]]),
    shown: ("silent", &[3]),
    words: "ping 10.88.0.3",
    third: CUT_OFF,
    ..NETWORK
};
const BLACK_HOLE: Fault = Fault {
    prepare: Scene::talk,
    inject: |scene| scene.lab.drop_above(3, 1000),
    shown: ("data_path", &[3]),
    third: third_shows(("data_path", &[3])),
    ..NETWORK
};

/// Selects corosync's membership algorithm instead of evensong's fast membership.
pub fn classic(config: Config) -> Config {
    config.section("evensong {\n  fast_membership: no\n}")
}

/// Restarts node 3 with the host name `second` as node 1's address on link 1, and with `hosts` added to its
/// `/etc/hosts`.
fn name_link(scene: &Scene, hosts: &str) {
    scene.shell(&format!("sed -i /second/d /etc/hosts; echo '{hosts}' >> /etc/hosts"));
    scene.restart_edited("ring1_addr: 10.88.1.1", "ring1_addr: second");
}

fn repair_name(scene: &mut Scene) {
    scene.shell("sed -i /second/d /etc/hosts; echo '10.88.1.1 second' >> /etc/hosts");
    scene.reload().expect_success();
}

/// Restarts node 3 with a kernel that seems to be in FIPS mode.
fn enter_fips_mode(scene: &mut Scene) {
    scene.restart_with(|scene| {
        scene.shell("mount -t tmpfs none /proc/sys; mkdir /proc/sys/crypto; echo 1 >/proc/sys/crypto/fips_enabled");
        scene.assert_test_warns("FIPS mode");
    });
}

fn switch_to_corosync(scene: &mut Scene) {
    if !Engine::Corosync.is_available() {
        // The skip has been reported, and the row must still end healthy.
        scene.shell("umount /proc/sys");
        return;
    }
    scene.lab.node(3).stop();
    scene.lab.node(3).start(Engine::Corosync);
    scene.lab.wait_for_ring(&[1, 2, 3]);
}

#[rustfmt::skip]
pub static FAULTS: &[Fault] = &[
    // The faults that take longest to test come first.
    Fault {
        name: "crash loop",
        inject: |scene| for _ in 0..3 {
            scene.lab.node(3).signal(Signal::SIGKILL);
            scene.lab.wait_for_ring(&[1, 2]);
            scene.lab.node(3).restart();
            scene.lab.wait_for_ring(&[1, 2, 3]);
        },
        repair: |_| {}, shown: ("unstable", &[3]), words: "Membership is unstable", ..RESTART
    },
    Fault {
        name: "flapping link",
        inject: |scene| for _ in 0..3 {
            scene.lab.cut_link(3, 1);
            scene.lab.wait_until("the link is down", || scene.lab.node(3).tool("corosync-cfgtool -n").matches(" connected").count() == 2);
            std::thread::sleep(Duration::from_millis(500));
            scene.lab.heal();
            scene.lab.wait_for_links();
        },
        shown: ("flapping", &[3]), words: "Link 1 to node3 keeps failing", ..NETWORK
    },
    Fault {
        name: "lossy link",
        // The repair awaits the state "recovering", which lasts only a few seconds. On a busy host, the daemons would
        // report their overload instead of that state. Real-time priority lets them run on time.
        config: || knet().realtime(),
        prepare: Scene::talk,
        inject: |scene| scene.lab.loss(3, 30),
        repair: |scene| {
            assert!(scene.lab.nodes().iter().all(|node| !node.log().contains("misconfiguration")), "{}", scene.lab.log_tails());
            scene.lab.loss(3, 0);
            scene.await_advice(1, "recovering", "No action is needed");
        },
        shown: ("lossy", &[3]), words: "Link 0 to node3 is lossy", ..NETWORK
    },
    Fault {
        name: "congested link",
        inject: |scene| {
            scene.lab.switch_port(3).shape(1, 60);
            // The loop starts no process, because on a busy host it would then send too little to fill the link.
            let flood = "exec 3<>/dev/udp/10.88.0.3/9
                while :; do for _ in {1..20}; do printf %1000s >&3; done; read -t 0.05 -u 3; done";
            scene.firewall("input", "udp dport 9 drop");
            scene.running.push(scene.lab.node(2).program("bash").args(["-c", flood]).timeout(Duration::from_secs(300)).spawn());
        },
        repair: |scene| { scene.running.clear(); scene.lab.switch_port(3).shape(1000, DEEP_QUEUE) },
        shown: ("slow", &[3]), words: "Link 0 to node3 is slow", ..RESTART
    },

    // Configuration.
    Fault {
        name: "different token", inject: |scene| scene.restart_edited("token: 2000", "token: 10000"),
        repair: |scene| { scene.restore_files(); scene.apply_as_advised() },
        shown: ("settings_differ", &[3]), words: "totem.token is 10000 instead of 2000", ..RESTART
    },
    Fault {
        name: "different cluster name", inject: |scene| scene.restart_edited("cluster_name: lab", "cluster_name: \u{1b}[2Jlab"),
        repair: |scene| { scene.restore_files(); scene.apply_as_advised() },
        shown: ("settings_differ", &[3]), words: "restart the daemons", ..RESTART
    },
    Fault {
        name: "votes", inject: |scene| scene.restart_edited("name: node2", "name: node2\nquorum_votes: 0"),
        repair: |scene| { scene.restore_files(); scene.apply_as_advised() },
        shown: ("settings_differ", &[3]), words: "nodelist is 3 nodes with 2 votes", ..RESTART
    },
    Fault {
        name: "quorum option",
        inject: |scene| scene.restart_edited("corosync_votequorum", "corosync_votequorum\nlast_man_standing: 1"),
        repair: |scene| { scene.restore_files(); scene.apply_as_advised() },
        shown: ("settings_differ", &[3]), words: "quorum.last_man_standing is 1 instead of 0", ..RESTART
    },
    Fault {
        name: "file not copied", config: || knet().totem("config_version: 1"),
        inject: |scene| {
            scene.config = knet().totem("config_version: 2");
            (1..=2).for_each(|node| scene.lab.configure_node(node, &scene.config));
            scene.reload().expect_success();
        },
        shown: ("settings_differ", &[3]), words: "node1 has version 2, node3 an older one", ..RELOAD
    },
    Fault {
        name: "port of a link", inject: |scene| scene.restart_edited("linknumber: 1", "linknumber: 1\nmcastport: 5410"),
        shown: ("settings_differ", &[3]), words: "link 1 on port 5410", also: &["link_down"], ..RESTART
    },
    Fault {
        name: "syntax error", inject: |scene| scene.edit("nodelist {", "nodelist"),
        repair: |scene| {
            let check = format!("! {} 2>&1", scene.advised_command("corosync -t"));
            assert!(scene.lab.node(3).shell(&check).contains("error: "));
            scene.restore_files();
        },
        shown: ("start_fails", &[3]), words: "would fail: /etc/corosync/corosync.conf:", ..FILES
    },
    Fault {
        name: "file deleted", inject: |scene| scene.shell(&format!("rm {FILE}")),
        shown: ("start_fails", &[3]), words: "cannot read the file", ..FILES
    },
    Fault {
        name: "file changed without a reload", inject: |scene| scene.edit("token: 2000", "token: 2500"),
        shown: ("file_changed", &[3]), words: "configuration in totem.token", ..FILES
    },
    Fault {
        name: "new token in all files", inject: |scene| scene.change_all(knet().token(2500)),
        shown: ("file_changed", &[1, 2, 3]), words: "configuration in totem.token", ..ADVISED
    },
    // The advice must not be a reload, which cannot apply this setting.
    Fault {
        name: "new cluster name in all files",
        inject: |scene| {
            scene.change_all(knet().totem("cluster_name: other"));
            let errors = scene.reload().expect_success().stderr.clone();
            assert!(errors.contains("node2 keeps its previous totem.cluster_name until its daemon restarts"), "{errors}");
        },
        shown: ("file_changed", &[1, 2, 3]), words: "totem.cluster_name, which a reload cannot apply", ..ADVISED
    },
    Fault {
        name: "new key in all files", inject: |scene| scene.change_all(knet().key(9)),
        shown: ("key_changed", &[1, 2, 3]), words: "a restart would isolate the node", ..ADVISED
    },
    Fault {
        name: "reload fails",
        inject: |scene| { scene.shell(&format!("truncate -s 150 {FILE}")); assert_eq!(scene.reload().code(), Some(7)); scene.restore_files() },
        shown: ("reload_failed", &[3]), words: "The last reload failed on node3", ..RELOAD
    },
    Fault { name: "old config_version", ..OUTDATED },
    Fault { name: "old config_version, classic", config: || classic(knet().totem("config_version: 2")), ..OUTDATED },
    Fault {
        name: "udpu beside knet", inject: |scene| scene.restart_with(|scene| scene.lab.configure_node(3, &udpu())),
        shown: ("incompatible", &[3]), words: "using udp or udpu", third: third_shows(("incompatible", &[3])), ..RESTART
    },
    Fault {
        name: "knet beside udpu", config: udpu, inject: |scene| scene.restart_edited("transport: udpu", "transport: knet"),
        shown: ("incompatible", &[3]), words: "Give node3 the totem.transport", third: third_shows(("incompatible", &[3])), ..RESTART
    },
    Fault {
        name: "wrong nodeid", inject: |scene| scene.restart_edited("nodeid: 3", "nodeid: 7"),
        shown: ("misaddressed", &[3]), words: "node 7 is not a peer", third: third_shows(("one_way", &[7])), ..RESTART
    },
    Fault { name: "state directory read-only", inject: |scene| scene.shell("mount -t tmpfs -o ro none /var/lib/corosync"), words: "EROFS", ..MOUNT },
    Fault {
        name: "state directory full", words: "ENOSPC",
        inject: |scene| scene.shell("mount -t tmpfs -o size=64k none /var/lib/corosync; head -c 65536 /dev/zero >/var/lib/corosync/x"), ..MOUNT
    },

    // Keys.
    Fault { name: "wrong key", inject: |scene| scene.restart_with(|scene| scene.lab.configure_node(3, &knet().key(9))), ..WRONG_KEY },
    Fault { name: "wrong hash", inject: |scene| scene.restart_edited("sha256", "sha1"), ..WRONG_KEY },
    Fault { name: "no encryption", inject: |scene| scene.restart_with(|scene| scene.lab.configure_node(3, &knet().crypto("none", "none"))), ..WRONG_KEY },
    Fault {
        name: "key deleted", inject: |scene| scene.shell(&format!("rm {KEY}")),
        shown: ("start_fails", &[3]), words: "copy the key from a member", ..FILES
    },
    Fault {
        name: "key truncated", inject: |scene| scene.shell(&format!("truncate -s 10 {KEY}")),
        shown: ("start_fails", &[3]), words: "has 10 bytes", ..FILES
    },
    Fault {
        name: "key replaced", inject: |scene| scene.lab.configure_node(3, &knet().key(9)),
        shown: ("key_changed", &[3]), words: "a restart would isolate the node", ..FILES
    },

    Fault {
        name: "key open to all",
        inject: |scene| { scene.shell(&format!("chmod 644 {KEY}")); scene.assert_test_warns("mode 0644") },
        repair: |scene| scene.shell(&format!("{} {KEY}", scene.advised_command("chmod"))),
        shown: ("exposed_key", &[3]), words: "mode 0644", ..RESTART
    },
    Fault {
        name: "FIPS mode",
        inject: enter_fips_mode,
        repair: |scene| scene.shell("umount /proc/sys"),
        shown: ("fips", &[3]), words: "not FIPS-validated", ..RESTART
    },

    // Links.
    Fault {
        name: "cable of link 1", inject: |scene| scene.lab.cut_link(3, 1),
        shown: ("link_down", &[3]), words: "Link 1 to node3 is down; traffic uses another link", ..NETWORK
    },
    Fault {
        name: "switch of link 1", inject: |scene| (1..=2).for_each(|node| scene.lab.cut_link(node, 1)),
        shown: ("link_down", &[1, 2, 3]), words: "Link 1 between all members is down", ..NETWORK
    },
    Fault {
        name: "one pair on link 0",
        inject: |scene| [(1, 3), (3, 1)].into_iter().for_each(|(at, from)| {
            scene.lab.rules(at, &format!("add rule netdev lab loss ip saddr 10.88.0.{from} drop\n"));
        }),
        shown: ("link_down", &[1, 3]), words: "Link 0 between node1 and node3 is down", ..NETWORK
    },
    Fault { name: "only cable, knet", config: one_link, ..CABLE },
    Fault { name: "only cable, udpu", config: udpu, ..CABLE },
    Fault { name: "only cable, udp, classic", config: || classic(udpu().transport("udp")), ..CABLE },
    Fault { name: "pair cut, knet", ..PAIR },
    // Node 3 sees no reason why node 2 is not in its ring. It refers to node 2, which has named the pair.
    Fault {
        name: "pair cut, udpu", config: udpu,
        repair: |scene| { scene.await_advice(3, "apart", "run evensong status there"); scene.lab.heal() }, ..PAIR
    },
    // The nodes that stay in the ring must not blame the MTU.
    Fault {
        name: "pair cut beside the representative", config: one_link, inject: |scene| scene.lab.cut(2, 3),
        shown: ("partial_connectivity", &[2, 3]), words: "no two-way connectivity between node2 and node3",
        third: third_shows(("partial_connectivity", &[2, 3])), ..NETWORK
    },
    Fault {
        name: "packet loss, udpu", config: udpu, prepare: Scene::talk, inject: |scene| scene.lab.loss(3, 10),
        shown: ("retransmits", &[3]), words: "the network is dropping packets", ..NETWORK
    },
    Fault { name: "MTU black hole, knet_mtu", config: || one_link().totem("knet_mtu: 1500"), words: "totem.knet_mtu", ..BLACK_HOLE },
    Fault { name: "MTU black hole, udpu", config: udpu, words: "lower totem.netmtu", ..BLACK_HOLE },
    Fault {
        name: "MTU black hole that stays, udpu", config: udpu, words: "lower totem.netmtu",
        repair: |scene| { scene.change_all(udpu().totem("netmtu: 900")); scene.apply_as_advised(); scene.talk() }, ..BLACK_HOLE
    },
    Fault {
        name: "small route MTU", config: udpu,
        inject: |scene| scene.shell("ip route replace 10.88.0.0/24 dev eth0 mtu 1400"),
        repair: |scene| { scene.change_all(udpu().totem("netmtu: 1400")); scene.apply_as_advised() },
        shown: ("path_mtu", &[3]), words: "netmtu: 1400", ..RESTART
    },

    // Firewalls.
    Fault {
        name: "second port closed", inject: |scene| scene.firewall("input", "udp dport 5406 reject"),
        shown: ("one_way", &[3]), words: "the firewall on node3 admits UDP port 5406", ..FIREWALL
    },
    Fault {
        name: "all ports closed", inject: |scene| scene.firewall("input", "udp dport 5405-5406 drop"),
        shown: ("one_way", &[3]), words: "the firewall on node3 admits UDP ports 5405, 5406", third: CUT_OFF, ..FIREWALL
    },
    Fault {
        name: "port closed, udpu", config: udpu, inject: |scene| scene.firewall("input", "udp dport 5405 drop"),
        shown: ("one_way", &[3]), words: "the firewall on node3 admits UDP port 5405", third: CUT_OFF, ..FIREWALL
    },
    Fault {
        name: "output of link 1 rejected", inject: |scene| scene.firewall("output", "udp dport 5406 reject"),
        shown: ("refused", &[3]), words: "node3 cannot send to node1, node2 on link 1: Operation not permitted", ..FIREWALL
    },
    Fault {
        name: "all output rejected", inject: |scene| scene.firewall("output", "udp dport 5405-5406 reject"),
        shown: ("silent", &[3]), words: "firewalls admit UDP ports 5405, 5406", third: third_shows(("refused", &[3])), ..FIREWALL
    },
    Fault {
        name: "multicast blocked", config: || udpu().transport("udp"),
        inject: |scene| scene.lab.rules(3, "add rule netdev lab loss ip daddr 224.0.0.0/4 drop\n"),
        words: "check that multicast works", ..BLACK_HOLE
    },

    // Addresses.
    Fault {
        name: "address of link 1 removed", inject: |scene| scene.shell("ip address delete 10.88.1.3/24 dev eth1"),
        repair: |scene| scene.shell("ip address add 10.88.1.3/24 dev eth1"),
        shown: ("local_link", &[3]), words: "Link 1 is unusable on node3. The local address 10.88.1.3", ..RESTART
    },
    Fault {
        name: "only interface down", config: udpu, inject: |scene| scene.lab.unplug(3), repair: |scene| scene.lab.plug(3),
        third: third_shows(("local_link", &[3])), ..CABLE
    },
    Fault {
        name: "port of link 1 taken",
        inject: |scene| {
            scene.lab.node(3).stop();
            scene.socket = scene.lab.node(3).within(|| std::net::UdpSocket::bind("0.0.0.0:5406")).ok();
            scene.restart_with(|_| {});
        },
        repair: |scene| { assert!(scene.run_advised(3, "ss -").contains("0.0.0.0:5406")); scene.socket = None },
        shown: ("local_link", &[3]), words: "ss -ulnp sport = :5406", ..RESTART
    },
    Fault {
        name: "wrong address of a peer", inject: |scene| scene.restart_edited("ring1_addr: 10.88.1.1", "ring1_addr: 10.88.1.9"),
        shown: ("misaddressed", &[1, 3]), words: "10.88.1.1 calls itself node 1", ..RESTART
    },
    // The status must not blame the network.
    Fault {
        name: "name of another node",
        inject: |scene| scene.restart_with(|scene| { scene.shell("hostname node2"); scene.assert_test_warns("selects node \"node2\"") }),
        repair: |scene| scene.restart_with(|scene| scene.shell("hostname node3")),
        shown: ("stopped", &[3]), words: "clean shutdown", third: third_shows(("wrong_name", &[2])), ..RESTART
    },
    Fault {
        name: "name unknown", inject: |scene| name_link(scene, ""),
        repair: |scene| scene.shell("echo '10.88.1.1 second' >> /etc/hosts"),
        shown: ("unresolved", &[3]), words: "node3 cannot resolve", ..RESTART
    },
    Fault {
        name: "name of another family", inject: |scene| name_link(scene, "fd88:1::1 second"), repair: repair_name,
        shown: ("mixed_families", &[1, 3]), words: "mix IPv4 and IPv6", ..RESTART
    },
    Fault {
        name: "name moved", prepare: |scene| name_link(scene, "10.88.1.1 second"), repair: repair_name,
        inject: |scene| scene.shell("sed -i 's/10.88.1.1 second/10.88.1.9 second/' /etc/hosts"),
        shown: ("name_moved", &[3]), words: "second now resolves to 10.88.1.9", ..RESTART
    },

    // The quorum device.
    Fault {
        name: "device not registered",
        inject: |scene| { scene.running.pop(); scene.client(3, "lab/device.c").arg("u").run().expect_success(); },
        shown: ("device_missing", &[3]), words: "is not registered on node3", ..DEVICE
    },
    Fault { name: "device crashed", inject: |scene| _ = scene.running.pop(), shown: ("device_silent", &[3]), words: "not responding", ..DEVICE },
    Fault {
        name: "device without its server", inject: |scene| { scene.running.pop(); scene.device(3, "0") },
        shown: ("device_not_voting", &[3]), words: "is not voting on node3", ..DEVICE
    },

    // Clients.
    Fault {
        name: "client hangs", inject: |scene| scene.stall_reader(12),
        shown: ("client_behind", &[3]), words: "is behind and not reading", ..CLIENTS
    },
    Fault {
        name: "client blocks its group",
        config: || knet().section("evensong {\n  reader_backlog_soft: 2M\n  reader_timeout_ms: 600000\n}"),
        inject: |scene| { scene.stall_reader(40); scene.await_advice(1, "client_blocked", ""); },
        shown: ("blocked_group", &[3]), words: "Group held is blocked", also: &["client_behind", "client_blocked"], ..CLIENTS
    },
    Fault {
        name: "too many clients", config: || knet().section("evensong {\n  ipc_clients_max: 16\n}"),
        inject: |scene| scene.connect_idle_clients(16),
        shown: ("client_limit", &[3]), words: "evensong.ipc_clients_max is reached", ..CLIENTS
    },

    // Daemons.
    Fault {
        name: "crash", inject: |scene| { scene.lab.node(3).signal(Signal::SIGKILL); scene.lab.node(3).ends(); },
        shown: ("crashed", &[3]), words: "the daemon crashed or was killed", third: GONE, ..RESTART
    },
    Fault { name: "shutdown", inject: |scene| _ = scene.lab.node(3).stop(), shown: ("stopped", &[3]), words: "clean shutdown", third: GONE, ..RESTART },
    Fault {
        name: "killed by an operator", inject: |scene| { scene.lab.node(2).tool("corosync-cfgtool -k 3"); scene.lab.node(3).ends(); },
        shown: ("killed", &[3]), words: "killed from node 2", third: GONE, ..RESTART
    },
    Fault {
        name: "frozen", inject: |scene| scene.lab.node(3).pause(), repair: |scene| scene.lab.node(3).resume(),
        shown: ("frozen", &[3]), words: "the daemon exists, but does not run", third: GONE, ..RESTART
    },
    Fault {
        name: "paused",
        inject: |scene| { scene.lab.node(3).pause(); std::thread::sleep(Duration::from_millis(2500)); scene.lab.node(3).resume() },
        repair: |scene| _ = scene.run_advised(3, "corosync-cmapctl"),
        shown: ("paused", &[3]), words: "on node3 was not scheduled", ..RESTART
    },
    // An overloaded host must not be reported as a lossy link.
    Fault {
        name: "starved of CPU", config: one_link,
        inject: |scene| {
            let starve = "p=$(pidof evensongd); while kill -STOP $p; do sleep 0.4; kill -CONT $p; sleep 0.02; done";
            scene.running.push(scene.lab.node(3).program("sh").args(["-c", starve]).timeout(Duration::from_secs(300)).spawn());
        },
        repair: |scene| { scene.running.clear(); scene.lab.node(3).resume() },
        shown: ("overloaded", &[3]), words: "node3 is overloaded", also: &["stalling"], ..RESTART
    },
    Fault {
        name: "sentinel killed", inject: |scene| scene.shell("kill -KILL $(pidof evensong-sentinel)"),
        shown: ("no_sentinel", &[3]), words: "The sentinel is not running on node3", ..RESTART
    },
];

/// Drops the packets from `from` on link 1 when they arrive at `to`.
fn drop_on_link_1(scene: &Scene, from: usize, to: usize, condition: &str) {
    let chain = "add table inet f\nadd chain inet f input { type filter hook input priority 0; }";
    scene.lab.rules(to, &format!("{chain}\nadd rule inet f input ip saddr 10.88.1.{from} {condition} drop\n"));
}

/// The faults that `make test` leaves out, because they are rare, or only vary the remedy of another row.
#[rustfmt::skip]
pub static SLOW_FAULTS: &[Fault] = &[
    Fault {
        name: "FIPS mode that stays", inject: enter_fips_mode, repair: switch_to_corosync,
        shown: ("fips", &[3]), words: "not FIPS-validated", ..RESTART
    },
    Fault {
        name: "MTU black hole that stays, knet_mtu", config: || one_link().totem("knet_mtu: 1500"), words: "totem.knet_mtu",
        repair: |scene| { scene.change_all(one_link()); scene.reload().expect_success(); scene.reload_on(3).expect_success(); },
        ..BLACK_HOLE
    },
    Fault {
        name: "packets of one node lost on link 1", inject: |scene| (1..=2).for_each(|to| drop_on_link_1(scene, 3, to, "")),
        repair: |scene| (1..=2).for_each(|node| _ = scene.lab.node(node).shell("nft delete table inet f")),
        shown: ("one_way", &[3]), words: "Check the outbound firewall", ..RESTART
    },
    Fault {
        name: "one direction of a pair lost on link 1", inject: |scene| drop_on_link_1(scene, 1, 3, ""),
        shown: ("one_way", &[1, 3]), words: "the route from node1 to node3", ..FIREWALL
    },
    Fault {
        name: "link 1 passes only pings",
        inject: |scene| {
            (1..=2).for_each(|from| drop_on_link_1(scene, from, 3, "ip length > 400"));
            // A link is probed when it comes up.
            scene.restart_with(|_| {});
        },
        shown: ("data_path", &[3]), words: "drops packets of the minimum MTU", ..FIREWALL
    },
    Fault {
        name: "own name unknown", inject: |scene| scene.restart_edited("ring1_addr: 10.88.1.3", "ring1_addr: third"),
        repair: |scene| scene.shell("echo '10.88.1.3 third' >> /etc/hosts"),
        shown: ("local_link", &[3]), words: "Correct the node's entry in /etc/hosts", ..RESTART
    },
    Fault {
        name: "limit on clients too low", config: || knet().section("evensong {\n  ipc_clients_max: 16\n}"),
        inject: |scene| scene.connect_idle_clients(16),
        repair: |scene| { scene.restart_edited("ipc_clients_max: 16", "ipc_clients_max: 64"); scene.connect_idle_clients(16) },
        shown: ("client_limit", &[3]), words: "raise the limit and restart", ..RESTART
    },
    Fault {
        name: "log directory missing",
        inject: |scene| scene.restart_edited("to_logfile: no", "to_logfile: yes\nlogfile: /var/lib/corosync/logs/log"),
        repair: |scene| scene.shell("mkdir /var/lib/corosync/logs; corosync-cfgtool -L"),
        shown: ("daemon_error", &[3]), words: "logs/log", ..RESTART
    },
    Fault {
        name: "invalid totem key", inject: |scene| scene.shell("corosync-cmapctl -s totem.token u32 1"),
        repair: |scene| _ = scene.reload().expect_success(),
        shown: ("service", &[3]), words: "totem settings in cmap are ignored", also: &["settings_differ"], ..RESTART
    },
];
