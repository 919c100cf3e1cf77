#include "host/bootstrap/last_contact.h"

#include <chrono>
#include <nlohmann/json.hpp>

#include "base/io/wait.h"
#include "base/json_fields.h"
#include "net/pki/files.h"

namespace hansa::bootstrap {
namespace {

constexpr const char* last_contact_file = "/last-contact.json";

constexpr io::Duration contact_record_interval = std::chrono::seconds(5);

}  // namespace

void for_fields(Is<LastContact> auto& contact, auto field) {
  field("cluster", contact.cluster);
  field("places", contact.places);
  field("revision", contact.revision);
  auto at_ms = std::chrono::floor<std::chrono::milliseconds>(contact.at.time_since_epoch()).count();
  field("at_ms", at_ms);
  if constexpr (field.reads) contact.at = io::WallTime(std::chrono::milliseconds(at_ms));
}

std::optional<LastContact> read_last_contact(io::Disk& disk, const std::string& directory) {
  const std::string text = pki::read_file(disk, directory + last_contact_file).value_or("");
  auto contact = decode_fields<LastContact>(text, Strictness::complete);
  return contact ? std::optional(*std::move(contact)) : std::nullopt;
}

Result<void> write_last_contact(io::Disk& disk, const std::string& directory, const LastContact& contact) {
  return pki::replace_file(disk, directory + last_contact_file, encode_fields(contact), io::OpenMode::create);
}

io::Task<void> contact_loop(node::Node& node, Logger& log,
                            std::function<Result<void>(const meta::StoreHealth&)> record) {
  io::BootTime recorded;
  do {
    auto update = [&]() -> Result<void> {
      const auto health = node.status().metadata;
      if (!health || !health->passed_once || health->last_barrier == recorded) return {};
      HANSA_RETURN_IF_ERROR(record(*health));
      recorded = health->last_barrier;
      return {};
    };
    const auto done = co_await io::blocking(io::Pool::disk, std::move(update));
    if (!done) log.debug("failed to record the last contact with the metadata", {{"error", done.error().message}});
  } while (co_await io::sleep_for(contact_record_interval));
}

}  // namespace hansa::bootstrap
