//! docs/guide/facts.md

mod line_6 {
use mesos_iac::prelude::*;

fn declare(cx: &mut Cx<'_>) -> Result<()> {
    let facts = cx.facts()?;
    cx.add(ini_setting("/etc/shop.ini", "cache", "size_mib").value((facts.memory_mib() / 4).to_string()).create());
    for disk in facts.disks().iter().filter(|disk| !disk.is_system) {
        cx.add(service(format!("shop-disk@{}", disk.name)).enabled().running());
    }
    Ok(())
}
}
