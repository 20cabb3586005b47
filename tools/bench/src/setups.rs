//! The `setups` section: one flooding sender, from the most favourable setup to the least. It is the README's headline.

use evensong_lab::lab::Config;

use crate::knet::ENCRYPTED;
use crate::plan::{Extent, Goal};
use crate::plot::Axis;
use crate::report::{Report, Row};
use crate::section::{Pace, Spec};
use crate::session::Session;
use crate::target::Target;

pub const SPEC: Spec = Spec {
    key: "setups",
    title: "One sender: more members, more nodes, no offload, encryption",
    programs: &["ringbench"],
    needs: &[],
    paces: [Pace(1, 0.05, 7.0), Pace(1, 0.3, 21.0), Pace(5, 0.5, 150.0), Pace(5, 1.5, 300.0)],
    all_cases_by_default: true,
    axis: Some(Axis::BYTES),
    measure,
};

pub const SIZES: [usize; 3] = [64, 1400, 40_000];

#[derive(Clone, Copy, PartialEq)]
enum Network {
    None,
    Offload,
    NoOffload,
    Encrypted,
}

/// Ratios are multiples of corosync's rate at each size.
pub struct Setup {
    pub name: &'static str,
    members: usize,
    network: Network,
    /// What release 0.1.0 reached on the machine for which the goals were set.
    release: Option<[f64; 3]>,
    floors: [f64; 3],
    aims: [f64; 3],
}

pub const SETUPS: [Setup; 6] = [
    Setup {
        name: "one node, sender alone",
        members: 1,
        network: Network::None,
        release: Some([31.0, 95.0, 150.0]),
        floors: [31.0, 95.0, 150.0],
        aims: [31.0, 95.0, 150.0],
    },
    Setup {
        name: "one node, one more member",
        members: 2,
        network: Network::None,
        release: Some([24.0, 74.0, 47.0]),
        floors: [35.0, 80.0, 55.0],
        aims: [60.0, 120.0, 100.0],
    },
    Setup {
        name: "one node, 8 more members",
        members: 9,
        network: Network::None,
        release: Some([31.0, 20.0, 11.0]),
        floors: [35.0, 25.0, 12.0],
        aims: [60.0, 40.0, 20.0],
    },
    Setup {
        name: "three nodes, udpu with offload",
        members: 3,
        network: Network::Offload,
        release: Some([40.0, 40.0, 36.0]),
        floors: [40.0, 40.0, 36.0],
        aims: [70.0, 55.0, 45.0],
    },
    Setup {
        name: "three nodes, udpu without offload",
        members: 3,
        network: Network::NoOffload,
        release: Some([20.0, 8.0, 4.0]),
        floors: [25.0, 8.0, 4.0],
        aims: [40.0, 12.0, 6.0],
    },
    Setup {
        name: "three nodes, encrypted knet with offload",
        members: 3,
        network: Network::Encrypted,
        release: None,
        floors: [25.0, 8.0, 6.0],
        aims: [60.0, 14.0, 11.0],
    },
];

impl Setup {
    pub fn row_name(&self, size: usize) -> String {
        format!("{}, {size} B", self.name)
    }

    fn nodes(&self) -> usize {
        if self.network == Network::None {
            1
        } else {
            self.members
        }
    }

    /// The goal for one size, scaled by the ratio that 0.1.0 reaches on this machine if that is known.
    fn goal(&self, index: usize, release_here: Option<f64>) -> Goal {
        let scale = self.release.zip(release_here).map_or(1.0, |(there, here)| here / there[index]);
        let scaled = |ratios: [f64; 3]| (ratios[index] * scale * 10.0).round() / 10.0;
        Goal::RatioAtLeast { must: scaled(self.floors), aim: scaled(self.aims) }
    }

    fn form<'a>(&self, session: &'a Session) -> Result<Vec<Target<'a>>, String> {
        let base = Config::default();
        let config = if self.network == Network::Encrypted { ENCRYPTED.config(base) } else { base };
        let targets = Target::form(session, &session.builds(), self.nodes(), &config)?;
        for lab in targets.iter().filter_map(Target::lab) {
            match self.network {
                Network::NoOffload => lab.single(),
                Network::Encrypted => ENCRYPTED.wait_for_mtu(lab),
                Network::None | Network::Offload => {}
            }
        }
        Ok(targets)
    }

    fn rates(&self, target: &Target, seconds: f64) -> Result<Vec<f64>, String> {
        let (_receivers, sender) = match (self.members, self.network) {
            (1, _) => (Vec::new(), "cpgbench".to_owned()),
            (members, Network::None) => target.receivers(members, "-H", seconds),
            (members, _) => target.receivers(members, "", seconds),
        };
        target.rates(target.build.name(), &sender, &SIZES, seconds)
    }
}

fn measure(session: &mut Session, extent: Extent, report: &mut Report) -> Result<(), String> {
    for setup in &SETUPS {
        if !session.begin_case(setup.name, setup.nodes(), report) {
            continue;
        }
        let targets = setup.form(session)?;
        let row =
            |size| Row::new(SPEC.key, &setup.row_name(size), "msg/s", "corosync").plotted(setup.name, "evensong", size);
        let mut rows = SIZES.map(row);
        for target in (0..extent.runs).flat_map(|_| &targets) {
            session.sample(&mut rows, target.build, report, || setup.rates(target, extent.seconds))?;
        }
        for (index, row) in rows.into_iter().enumerate() {
            let release_here = row.baseline.ratio_to(&row.reference).filter(|_| session.baseline_is_first_release());
            session.add(row, setup.goal(index, release_here), report);
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn goals_scale_with_the_ratio_of_the_first_release() {
        assert_eq!(SETUPS[1].goal(0, None), Goal::RatioAtLeast { must: 35.0, aim: 60.0 });
        assert_eq!(SETUPS[1].goal(0, Some(12.0)), Goal::RatioAtLeast { must: 17.5, aim: 30.0 });
        assert_eq!(SETUPS[5].goal(0, Some(12.0)), SETUPS[5].goal(0, None));
    }
}
