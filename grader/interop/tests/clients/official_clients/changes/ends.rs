//! Ranges that have no end, or that end in the empty last region.
//!
//! The last two regions before it have one key each, `x/1` and `y/1`.

use super::Scene;

impl Scene {
    /// Writes both keys, as raw ones if `raw` is `raw-`.
    async fn write_last_keys(&mut self, raw: &str) {
        self.cluster.split("y").await;
        self.expect(&format!("{raw}put x/1 y/1 last"), "").await.unwrap();
    }

    /// Checks that each call returns its values.
    pub(super) async fn read_to_the_end(&mut self, reads: &[(&str, &str)]) {
        self.write_last_keys("raw-").await;
        self.write_last_keys("").await;
        for (line, values) in reads {
            self.expect(line, values).await.unwrap();
        }
    }

    /// Checks that each deletion removes its whole range. The `refused` one must remove nothing.
    pub(super) async fn delete_to_the_end(&mut self, raw: &str, refused: Option<&str>) {
        let ranges = [("y/ NONE", "last"), ("y/ TAIL", "last"), ("x/ NONE", ""), ("x/ TAIL", "")];
        for (range, mut left) in ranges {
            self.write_last_keys(raw).await;
            let deleted = self.expect(&format!("{raw}delete {range}"), "").await;
            if refused == Some(range) {
                let error = deleted.expect_err("a part of the range is not the whole");
                assert!(error.contains("give it an end key"), "{error}");
                left = "last last";
            } else {
                deleted.unwrap();
            }
            let scanned = self.expect(&format!("{raw}scan x/ z"), left).await;
            scanned.unwrap_or_else(|why| panic!("after the deletion of {range}: {why}"));
        }
    }
}
