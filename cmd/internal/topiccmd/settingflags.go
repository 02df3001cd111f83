package topiccmd

import (
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"fmt"

	"github.com/spf13/cobra"

	"leat/client"
	"leat/cmd/internal/cli"
)

// settingFlags are the flags for client.TopicSettings.
type settingFlags struct {
	enforceSchema     bool
	keyField, webhook string
}

func (f *settingFlags) add(c *cobra.Command) {
	c.Flags().BoolVar(&f.enforceSchema, "enforce-schema", false,
		"refuse records that do not fit the subject TOPIC-value; --enforce-schema=false ends that")
	c.Flags().StringVar(&f.keyField, "key-field", "", "the field that gives records their key, or false for none")
	c.Flags().StringVar(&f.webhook, "webhook", "", "accept signed webhooks: the setting as a JSON object, or false for none")
}

// change returns the settings whose flags are given.
func (f *settingFlags) change(c *cobra.Command) (change client.TopicChange, _ error) {
	if c.Flags().Changed("enforce-schema") {
		change.EnforceSchema = &f.enforceSchema
	}
	if c.Flags().Changed("key-field") {
		change.KeyField = new("")
		if f.keyField != "false" {
			*change.KeyField = f.keyField
		}
	}
	if c.Flags().Changed("webhook") {
		change.Webhook = new(client.Webhook)
		if f.webhook != "false" {
			err := jsonv2.Unmarshal([]byte(f.webhook), change.Webhook, jsonv2.RejectUnknownMembers(true))
			if err != nil || len(change.Webhook.SecretEnv) == 0 {
				return change, cli.Usagef(`--webhook has to be false, or JSON like {"secret_env":["NAME"]}, optionally with ` +
					"signature, signed, time, id and headers")
			}
		}
	}
	return change, nil
}

// settings returns the settings of a new topic.
func (f *settingFlags) settings(c *cobra.Command) (client.TopicSettings, error) {
	change, err := f.change(c)
	s := client.TopicSettings{EnforceSchema: f.enforceSchema}
	if change.KeyField != nil {
		s.KeyField = *change.KeyField
	}
	if f.webhook != "false" {
		s.Webhook = change.Webhook
	}
	return s, err
}

// settingLines returns a line for each setting that a topic has. Each begins with a line feed.
func settingLines(topic string, s client.TopicSettings) (text string) {
	if s.EnforceSchema {
		text += fmt.Sprintf("\nit enforces the schema %s-value", topic)
	}
	if s.KeyField != "" {
		text += "\nits key is the field " + s.KeyField
	}
	if s.Webhook != nil {
		setting, _ := json.Marshal(s.Webhook) // strings can always be encoded
		text += fmt.Sprintf("\nit accepts webhooks at /hooks/%s: %s", topic, setting)
	}
	return text
}
