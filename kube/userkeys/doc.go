// Package userkeys handles the passwords of KafkaUsers in cluster mode.
//
// Whoever has the SCRAM keys of a password can guess it offline and impersonate the broker, so
// keys derived from a Secret must not stand in a KafkaUser. The operator's Keeper generates and
// reads password Secrets, and writes the keys into a few Secrets of fixed names, the key Secrets.
// The broker's Reader watches only those. Keys belong to a user's uid, so a new user of an old name
// gets none of them. A user that is restored from a backup adopts its restored Secret.
//
// Keys in spec.authentication.scram, which AlterUserScramCredentials writes, win over derived keys
// until the password Secret is edited. auth.KeyRecord has that rule.
package userkeys
