// `hansa trust` asks the running server to list, add or remove the keys and certificates that verify signatures.
#include <cstdio>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include "base/crypto/base64.h"
#include "base/io/asio/posix_disk.h"
#include "base/json.h"
#include "extensions/trust/keys.h"
#include "extensions/trust/setup/commands.h"
#include "extensions/trust/verifier.h"
#include "host/cli/command_parts.h"
#include "host/cli/commands.h"
#include "host/server/data_directory.h"
#include "net/pki/files.h"

namespace hansa::cli {
namespace {

struct TrustArguments : VerbArguments {
  std::string cosign_file;
  std::string notation_file;
  std::string root_file;
  std::string identity;
  std::string identity_regexp;
  std::string issuer;
  std::string store;
  std::string name;
  std::string id;
};

constexpr const char* trust_help = R"(In a cluster, any node can run these commands for all nodes.

Examples:
  hansa trust add --cosign cosign.pub --name release config.json
  hansa trust add --notation root.crt config.json
  hansa trust add --sigstore-root trusted_root.json config.json
  hansa trust add --identity ci@example.org --issuer https://accounts.google.com --name ci config.json
  hansa trust list config.json
  hansa trust remove --id 3f9c0a51d2e7 config.json)";

Result<nlohmann::json> trust_request(const std::string& verb, const TrustArguments& arguments) {
  nlohmann::json request = {{"verb", verb}, {"id", arguments.id}, {"store", arguments.store}, {"name", arguments.name}};
  if (verb != "add") return request;
  const std::string file = arguments.cosign_file + arguments.notation_file + arguments.root_file;
  std::string content;
  if (file.empty()) {
    const bool exact = !arguments.identity.empty();
    content =
        format_json({{"issuer", arguments.issuer},
                     {exact ? "identity" : "identityRegexp", exact ? arguments.identity : arguments.identity_regexp}});
    request["store"] = "identity";
  } else {
    HANSA_TRY(content, pki::read_file(*io::asio::posix_disk(), file));
  }
  if (!arguments.cosign_file.empty()) request["store"] = content.contains("BEGIN CERTIFICATE") ? "cosignCa" : "cosign";
  if (!arguments.root_file.empty()) request["store"] = "sigstoreRoot";
  if (request["store"] == "") request["store"] = "ca";
  request["content"] = crypto::base64_encode(content);
  return request;
}

void print_trust_keys(nlohmann::json keys) {
  for (nlohmann::json& key : keys) key["id"] = key.value("id", "").substr(0, trust::short_id_digits);
  print_table(keys, {{"ID", "id"},
                     {"NAME", "name"},
                     {"STORE", "store"},
                     {"ALGORITHM", "algorithm"},
                     {"EXPIRES", "expiresAt"},
                     {"SUBJECT", "subject"},
                     {"SUSPENDED", "suspended"}});
}

Result<void> run_trust_verb(const config::Config& config, const std::string& verb, const TrustArguments& arguments) {
  HANSA_TRY(const nlohmann::json request, trust_request(verb, arguments));
  HANSA_TRY(nlohmann::json answer, ask_in_json(server::node_directory(config), "trust", request));
  if (arguments.json) {
    std::puts(answer.dump().c_str());
  } else {
    if (verb != "list") std::puts(verb == "add" ? "stored:" : "removed:");
    print_trust_keys(std::move(answer["keys"]));
  }
  const bool cosign = arguments.notation_file.empty();
  const auto& tools = config.extensions.get<trust::Settings>();
  if (verb == "add" && !(cosign ? tools.cosign : tools.notation)) {
    std::fprintf(stderr, "hansa: this has no effect until extensions.trust.%s is true\n",
                 cosign ? "cosign" : "notation");
  }
  return {};
}

void define_trust_command(CLI::App& app, TrustArguments& arguments) {
  arguments.command = app.add_subcommand("trust", "List, add or remove the keys that verify signatures");
  arguments.command->footer(trust_help)->require_subcommand(1);
  arguments.add_json_verb("list", "List the trusted keys and certificates");

  CLI::App* const add = arguments.add_json_verb("add", "Trust a public key or certificates, or rename them");
  auto* what = add->add_option_group("What to trust");
  what->add_option("--cosign", arguments.cosign_file,
                   "File with a PEM public key, or with the certificate of an authority")
      ->check(CLI::ExistingFile);
  CLI::Option* const notation = what->add_option("--notation", arguments.notation_file, "File with certificates");
  notation->check(CLI::ExistingFile);
  what->add_option("--sigstore-root", arguments.root_file, "Sigstore's trusted_root.json, for keyless signatures")
      ->check(CLI::ExistingFile);
  CLI::Option* const issuer = add->add_option("--issuer", arguments.issuer, "Identity provider of a keyless signer");
  what->add_option("--identity", arguments.identity, "Address or URI of a keyless signer")->needs(issuer);
  what->add_option("--identity-regexp", arguments.identity_regexp, "Regular expression for the whole of it")
      ->needs(issuer);
  what->require_option(1);
  add->add_option("--store", arguments.store, "Trust store of notation; the default is ca")
      ->check(CLI::IsMember({"ca", "signingAuthority", "tsa"}))
      ->needs(notation);
  add->add_option("--name", arguments.name, "Name in verdicts and policies; the default is the start of the id");

  CLI::App* const remove = arguments.add_json_verb("remove", "Stop trusting a key or a certificate");
  remove->add_option("--id", arguments.id, "Its id, as `hansa trust list` shows it")->required();
  remove->add_option("--store", arguments.store, "Remove it only from this store")
      ->check(CLI::IsMember({"cosign", "ca", "signingAuthority", "tsa", "cosignCa", "sigstoreRoot", "identity"}));
}

}  // namespace

void add_trust_command(Commands& commands) {
  commands.add_verbs(define_trust_command, run_trust_verb);
}

}  // namespace hansa::cli
