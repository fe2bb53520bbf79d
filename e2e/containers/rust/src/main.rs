//! Starts an image with both Kafka modules of Testcontainers for Rust, and sends a record through
//! each published port with the program kaas. It prints "ok VARIANT" for each.
//! Usage: modules IMAGE:TAG

use std::error::Error;
use std::process::Command;

use testcontainers_modules::kafka::{apache, confluent};
use testcontainers_modules::testcontainers::core::ContainerPort;
use testcontainers_modules::testcontainers::runners::SyncRunner;
use testcontainers_modules::testcontainers::{Image, ImageExt};

type Outcome = Result<(), Box<dyn Error>>;

const ROUND_TRIP: &str = r#"echo "ok $1" | kaas produce orders -b "$2" &&
kaas consume orders --group billing --from-beginning --count 1 -b "$2""#;

fn check(variant: &str, module: impl Image, port: ContainerPort, image: &str) -> Outcome {
    let (name, tag) = image.split_once(':').ok_or("the image has no tag")?;
    let container = module.with_name(name).with_tag(tag).start()?;
    let address = container.get_endpoint(port)?.to_string();
    let status = Command::new("docker")
        .args(["run", "--rm", "--network=host", image])
        .args(["sh", "-c", ROUND_TRIP, "sh", variant, &address])
        .status()?;
    if !status.success() {
        return Err(format!("{variant}: the client ended with {status}").into());
    }
    Ok(())
}

fn main() -> Outcome {
    let image = std::env::args().nth(1).ok_or("usage: modules IMAGE:TAG")?;
    check(
        "apache",
        apache::Kafka::default(),
        apache::KAFKA_PORT,
        &image,
    )?;
    check(
        "confluent",
        confluent::Kafka::default(),
        confluent::KAFKA_PORT,
        &image,
    )
}
