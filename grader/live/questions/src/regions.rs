//! What does a store answer to a client with an old map? The cluster of `cargo grade play` answers.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use sim::failure::Outcome;
use sim::play::{Played, Request};

use crate::{Dice, Part, Question};

const ANSWERS: [&str; 4] = ["served", "RegionNotFound", "NotLeader", "EpochNotMatch"];

/// The most requests in the search for one with the wanted answer.
const REQUESTS: usize = 60;

/// A cluster with its moves so far.
#[derive(Default)]
struct Cluster {
    script: String,
    played: Played,
    /// Each region's id, `version` and `conf_ver`, as a client could have seen them.
    maps: BTreeSet<[u64; 3]>,
}

fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

fn header(region: &Value) -> [u64; 3] {
    [&region["id"], &region["epoch"][1], &region["epoch"][0]]
        .map(|number| number.as_u64().unwrap_or(0))
}

impl Cluster {
    /// Makes a move, and returns the first line of its text.
    fn make(&mut self, line: &str) -> String {
        self.script.extend([line, "\n"]);
        self.played = multiraft_game::play_remembering(&Request::new(&self.script), None);
        assert_eq!(self.played.stop, None, "{}", self.script);
        self.maps.extend(items(&self.played.board.picture["regions"]).iter().map(header));
        self.played
            .steps
            .last()
            .and_then(|step| step.said.lines().next())
            .unwrap_or_default()
            .into()
    }

    fn regions(&self) -> &[Value] {
        items(&self.played.board.picture["regions"])
    }

    /// Asks until a store gives the wanted answer.
    fn part(&mut self, dice: &mut Dice<'_>, wanted: &str) -> Option<Part> {
        let (store, [id, version, conf]) = (0..REQUESTS).find_map(|count| {
            // Old epochs come first, because they need more thought.
            let now: Vec<_> = self.regions().iter().map(header).collect();
            let maps =
                self.maps.iter().copied().filter(|map| count > REQUESTS / 2 || !now.contains(map));
            let (store, map) = (dice.between(1, 4), dice.some(1, maps)[0]);
            let [id, version, conf] = map;
            (self.make(&format!("ask s{store} r{id} v{version} c{conf}")) == wanted)
                .then_some((store, map))
        })?;
        let [_, now, members] = self.regions().iter().map(header).find(|now| now[0] == id)?;
        let why = match wanted {
            "RegionNotFound" => format!("s{store} has no peer of r{id}. That is the first check."),
            "NotLeader" if version == now => {
                format!("s{store} has a peer of r{id}, but only the leader serves.")
            }
            "NotLeader" => format!(
                "s{store} does not lead r{id}. That check comes before the one of the epoch."
            ),
            "EpochNotMatch" => {
                format!("s{store} leads r{id}, but its version is {now}, and not {version}.")
            }
            _ if conf == members => format!("s{store} leads r{id}, and the epoch is current."),
            _ => format!(
                "s{store} leads r{id}, and the version is current. An old conf_ver does not matter for a read."
            ),
        };
        let ask = format!("s{store} gets a read for r{id} with the epoch v{version} c{conf}.");
        Some(Part::one(ask, &ANSWERS, wanted, why))
    }
}

pub(crate) fn headers(dice: &mut Dice<'_>) -> Outcome<Option<Question>> {
    let mut cluster = Cluster::default();
    cluster.make("stores 4");
    let mut keys = dice.some(2, ["d", "g", "k", "m", "p", "t"]);
    for verb in [vec!["split"], dice.some(5, ["split", "move", "move", "lead", "lead"])].concat() {
        let peers = cluster.regions().iter().flat_map(|region| items(&region["peers"]));
        let offers =
            peers.flat_map(|peer| items(&peer["moves"])).filter_map(|one| one["text"].as_str());
        let line = match verb {
            "split" => format!("split {}", keys.remove(0)),
            _ => dice.some(1, offers.filter(|line| line.starts_with(verb)))[0].into(),
        };
        cluster.make(&line);
    }
    cluster.make("wait 1");

    let mut regions = cluster.regions().to_vec();
    for region in &mut regions {
        (region["moves"], region["known"]) = (json!([]), Value::Null);
        for peer in region["peers"].as_array_mut().into_iter().flatten() {
            let is_settled = ["leader", "follower", "tombstone", "none"]
                .iter()
                .any(|role| peer["role"] == *role);
            if !is_settled || peer["isOld"] == true {
                return Ok(None);
            }
            *peer = json!({ "role": peer["role"], "epoch": peer["epoch"], "moves": [] });
        }
    }
    let parts = dice.some(3, ANSWERS).into_iter().map(|wanted| cluster.part(dice, wanted));
    let Some(parts) = parts.collect::<Option<Vec<_>>>() else { return Ok(None) };
    let text = "This cluster is quiet, and each peer knows its leader. In an epoch, v is the version and c the conf_ver. Each read below names a region and an epoch, but no peer and no term, and its key is in that region. What does the store answer?";
    let stores = [1, 2, 3, 4].map(|id| json!({ "id": id, "states": [], "moves": [] }));
    let figure = json!({ "form": "cluster", "regions": regions, "stores": stores, "plans": [] });
    Ok(Some(Question::new(text, figure, parts)))
}
