use std::collections::BTreeSet;
use std::time::Duration;

use tikv_client::{CheckLevel, Result, TransactionClient, TransactionOptions};
use tokio::time::sleep;

/// Takes a seat if it is free. Returns true if this seller owns it.
async fn take(client: &TransactionClient, seat: u32, seller: &str) -> Result<bool> {
    let options = TransactionOptions::new_optimistic().drop_check(CheckLevel::None);
    let mut txn = client.begin_with_options(options).await?;
    let key = format!("seat/{seat:03}");
    let owner = txn.get(key.clone()).await?;
    if owner.is_none() {
        txn.put(key, seller).await?;
    }
    txn.commit().await?;
    Ok(owner.is_none_or(|owner| owner == seller.as_bytes()))
}

async fn sell(pd: &str, seller: &str) -> Result<Vec<u32>> {
    let client = TransactionClient::new(vec![pd]).await?;
    let mut sold = Vec::new();
    for seat in 0..200 {
        let is_mine = loop {
            match take(&client, seat, seller).await {
                Ok(is_mine) => break is_mine,
                // A conflict, or an unknown outcome: read the seat again.
                Err(_) => sleep(Duration::from_millis(100)).await,
            }
        };
        if is_mine {
            println!("{seller} sells seat {seat}");
            sold.push(seat);
            sleep(Duration::from_millis(300)).await; // the customer pays
        }
    }
    Ok(sold)
}

pub async fn run(pd: &str) -> Result<String> {
    let (ann, bob, cy) = tokio::try_join!(sell(pd, "ann"), sell(pd, "bob"), sell(pd, "cy"))?;
    let tickets = [ann, bob, cy].concat();
    let seats = BTreeSet::from_iter(&tickets);
    Ok(format!("{} tickets for {} seats", tickets.len(), seats.len()))
}

#[tokio::main]
async fn main() -> Result<()> {
    println!("{}", run("127.0.0.1:2379").await?);
    Ok(())
}
