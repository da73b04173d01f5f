//! `standalone put` and `standalone get`: the smallest client of TiKV's protocol.
//!
//! It asks PD for the leader of the key's region, and sends one raw call there. It works with the
//! servers of all projects, and `cargo grade try` uses it. It never retries. `tinykv ctl` in
//! project 4 is a complete client.

use std::error::Error;
use std::time::Duration;

use proto::errorpb;
use proto::kvrpcpb::{Context, RawGetRequest, RawPutRequest};
use proto::pdpb::pd_client::PdClient;
use proto::pdpb::{GetMembersRequest, GetRegionRequest, GetStoreRequest, RequestHeader};
use proto::tikvpb::tikv_client::TikvClient;
use tonic::Status;
use tonic::transport::{Channel, Endpoint};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// The time limit for a connection, and for each answer.
const CALL_TIMEOUT: Duration = Duration::from_secs(5);

/// A call to a running server.
#[derive(clap::Subcommand)]
pub enum Call {
    /// Write a key on the running server at --pd-addr
    Put { key: String, value: String },
    /// Read a key from the running server at --pd-addr
    Get { key: String },
}

impl Call {
    /// Sends the call. Returns a line with its result and the store that served it.
    pub async fn send(self, pd: &str) -> Result<String> {
        let (Call::Put { key, .. } | Call::Get { key }) = &self;
        let (context, store) = find_leader(pd, key).await?;
        let leader = context.peer.unwrap_or_default().store_id;
        let place = format!("region {}, store {leader} at {store}", context.region_id);
        let (mut store, context) = (TikvClient::new(connect(&store).await?), Some(context));
        match self {
            Call::Put { key, value } => {
                let (key, value) = (key.into(), value.into());
                let put = RawPutRequest { context, key, value, ..Default::default() };
                let answer = store.raw_put(put).await.map_err(text)?.into_inner();
                check(answer.region_error, answer.error)?;
                Ok(format!("written ({place})"))
            }
            Call::Get { key } => {
                let get = RawGetRequest { context, key: key.into(), ..Default::default() };
                let answer = store.raw_get(get).await.map_err(text)?.into_inner();
                check(answer.region_error, answer.error)?;
                let value = String::from_utf8_lossy(&answer.value);
                Ok(format!("{} ({place})", if answer.not_found { "not found" } else { &value }))
            }
        }
    }
}

/// Returns the context for a call about this key, and the address of its region's leader.
async fn find_leader(pd: &str, key: &str) -> Result<(Context, String)> {
    let mut pd = PdClient::new(connect(pd).await?);
    let members = pd.get_members(GetMembersRequest::default()).await.map_err(text)?.into_inner();
    let cluster_id = members.header.unwrap_or_default().cluster_id;
    let header = || Some(RequestHeader { cluster_id, ..Default::default() });

    let region_key = key.to_owned().into();
    let ask = GetRegionRequest { header: header(), region_key, ..Default::default() };
    let found = pd.get_region(ask).await.map_err(text)?.into_inner();
    let (Some(region), Some(leader)) = (found.region, found.leader) else {
        return Err("PD knows no leader for this key: try again in a moment".into());
    };
    let ask = GetStoreRequest { header: header(), store_id: leader.store_id };
    let store = pd.get_store(ask).await.map_err(text)?.into_inner().store.unwrap_or_default();
    let (region_id, region_epoch) = (region.id, region.region_epoch);
    let context = Context { region_id, region_epoch, peer: Some(leader), ..Default::default() };
    Ok((context, store.address))
}

async fn connect(address: &str) -> Result<Channel> {
    let endpoint = Endpoint::from_shared(format!("http://{address}"))
        .map_err(|_| format!("{address} is not an address: use HOST:PORT"))?
        .user_agent(standalone::server::net::OWN_AGENT)?;
    let connected = endpoint.connect_timeout(CALL_TIMEOUT).timeout(CALL_TIMEOUT).connect().await;
    Ok(connected.map_err(|_| format!("no server answers at {address}: start it first"))?)
}

fn check(region_error: Option<errorpb::Error>, error: String) -> Result<()> {
    match region_error {
        Some(error) => Err(format!("{}: try again in a moment", error.message).into()),
        None if error.is_empty() => Ok(()),
        None => Err(error.into()),
    }
}

fn text(status: Status) -> String {
    format!("the call failed ({:?}): {}", status.code(), status.message())
}
