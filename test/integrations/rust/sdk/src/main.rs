//! Drives the nacos-sdk crate for the harness in test/integrations.

use std::env::var;
use std::sync::Arc;
use std::time::{Duration, Instant};

use nacos_sdk::api::config::{
    ConfigChangeListener, ConfigResponse, ConfigService, ConfigServiceBuilder,
};
use nacos_sdk::api::constants::DEFAULT_GROUP as GROUP;
use nacos_sdk::api::naming::{
    NamingChangeEvent, NamingEventListener, NamingService, NamingServiceBuilder, ServiceInstance,
};
use nacos_sdk::api::props::ClientProps;

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

fn main() -> Result {
    println!("@ version {}", version().ok_or("nacos-sdk is not locked")?);
    let runtime = tokio::runtime::Runtime::new()?;
    let app = runtime.block_on(App::start())?;
    println!("@ ready");
    for (round, line) in std::io::stdin().lines().enumerate() {
        if line? == "check" {
            runtime.block_on(async {
                report("service list", app.service_list().await);
                report("batch registration", app.batch(round).await);
                report("compare-and-set", app.compare_and_set(round).await);
            });
        }
    }
    Ok(())
}

/// Returns the crate's version from Cargo.lock, because the crate does not export it.
fn version() -> Option<&'static str> {
    let (_, entry) = include_str!("../Cargo.lock").split_once("name = \"nacos-sdk\"")?;
    entry.split('"').nth(1)
}

fn report(check: &str, result: Result) {
    match result {
        Ok(()) => println!("@ ok {check}"),
        Err(err) => println!("@ failed {check}: {err}"),
    }
}

struct App {
    name: String,
    port: i32,
    naming: NamingService,
    configs: ConfigService,
}

impl App {
    async fn start() -> Result<Self> {
        let (name, port) = (var("NAME")?, var("PORT")?.parse()?);
        let props = ClientProps::new()
            .server_addr(var("NACOS_ADDR")?)
            .auth_username(var("NACOS_USERNAME")?)
            .auth_password(var("NACOS_PASSWORD")?);
        let naming = NamingServiceBuilder::new(props.clone())
            .enable_auth_plugin_http()
            .build()
            .await?;
        let configs = ConfigServiceBuilder::new(props)
            .enable_auth_plugin_http()
            .build()
            .await?;

        // Listeners do not receive a config's initial value, so read it before listening.
        println!("@ listening {GROUP} {name}");
        let first = async || Ok(Some(configs.get_config(name.clone(), GROUP.into()).await?));
        Printer.notify(eventually("the config", first).await?);
        configs
            .add_listener(name.clone(), GROUP.into(), Arc::new(Printer))
            .await?;

        naming
            .register_instance(name.clone(), None, instance(port))
            .await?;
        println!("@ registered {GROUP} {name}");
        naming
            .subscribe(format!("{name}-peer"), None, vec![], Arc::new(Printer))
            .await?;
        println!("@ watching {GROUP} {name}-peer");
        Ok(Self {
            name,
            port,
            naming,
            configs,
        })
    }

    async fn service_list(&self) -> Result {
        eventually("its own name in the list", async || {
            let (names, _) = self.naming.get_service_list(1, 1000, None).await?;
            Ok(names.contains(&self.name).then_some(()))
        })
        .await
    }

    async fn batch(&self, round: usize) -> Result {
        let service = format!("{}-batch-{round}", self.name);
        let batch = vec![instance(self.port + 1), instance(self.port + 2)];
        let want = ports(&batch);
        self.naming
            .batch_register_instance(service.clone(), None, batch)
            .await?;
        eventually("both instances", async || {
            let got = self
                .naming
                .get_all_instances(service.clone(), None, vec![], false)
                .await?;
            Ok((ports(&got) == want).then_some(()))
        })
        .await
    }

    async fn compare_and_set(&self, round: usize) -> Result {
        let id = format!("{}-cas-{round}", self.name);
        self.configs
            .publish_config(id.clone(), GROUP.into(), "first".into(), None)
            .await?;
        let md5 = self.md5_of(&id, "first").await?;
        let swap = |content: &str| {
            self.configs.publish_config_cas(
                id.clone(),
                GROUP.into(),
                content.into(),
                None,
                md5.clone(),
            )
        };
        swap("winner").await?;
        if let Ok(true) = swap("loser").await {
            return Err("a write with a stale MD5 was accepted".into());
        }
        self.md5_of(&id, "winner").await.map(drop)
    }

    /// Waits until the config has this content.
    async fn md5_of(&self, id: &str, content: &str) -> Result<String> {
        eventually(content, async || {
            let got = self.configs.get_config(id.into(), GROUP.into()).await?;
            Ok((got.content() == content).then(|| got.md5().clone()))
        })
        .await
    }
}

async fn eventually<T>(want: &str, read: impl AsyncFn() -> Result<Option<T>>) -> Result<T> {
    let deadline = Instant::now() + Duration::from_secs(100);
    loop {
        match read().await {
            Ok(Some(value)) => return Ok(value),
            _ if Instant::now() < deadline => tokio::time::sleep(Duration::from_millis(250)).await,
            Ok(None) => return Err(format!("never read {want}").into()),
            Err(err) => return Err(err),
        }
    }
}

fn instance(port: i32) -> ServiceInstance {
    ServiceInstance {
        ip: "127.0.0.1".into(),
        port,
        ..Default::default()
    }
}

fn ports(instances: &[ServiceInstance]) -> String {
    let mut ports: Vec<_> = instances.iter().map(|i| i.port).collect();
    ports.sort_unstable();
    let words: Vec<_> = ports.iter().map(i32::to_string).collect();
    words.join(",")
}

struct Printer;

impl NamingEventListener for Printer {
    fn event(&self, event: Arc<NamingChangeEvent>) {
        let instances = event.instances.as_deref().unwrap_or_default();
        println!("@ instances {}", ports(instances));
    }
}

impl ConfigChangeListener for Printer {
    fn notify(&self, config: ConfigResponse) {
        println!("@ config {}", config.content());
    }
}
