package objectstore

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"leat/internal/usertext"
)

// processKeys returns a provider that runs the command of credential_process. No shell is involved.
func processKeys(command, home string) keyProvider {
	return func(cc *credentials.CredContext) (v credentials.Value, err error) {
		words := splitCommand(command)
		program := exec.CommandContext(contextOf(cc), usertext.Path(words[0], home), words[1:]...)
		program.WaitDelay = time.Second // a child of the program, such as an agent, may keep its output open
		out, err := program.Output()
		if exit, ok := errors.AsType[*exec.ExitError](err); ok {
			return v, fmt.Errorf("%w: %.500s", err, bytes.TrimSpace(exit.Stderr))
		}
		if err != nil && !errors.Is(err, exec.ErrWaitDelay) {
			return v, err
		}
		var keys struct {
			AccessKeyID, SecretAccessKey, SessionToken string
			Expiration                                 time.Time
		}
		if json.Unmarshal(out, &keys) != nil || keys.AccessKeyID == "" || keys.SecretAccessKey == "" {
			// The output may be secret, so the error has nothing of it.
			return v, errors.New("its output is not JSON with AccessKeyId and SecretAccessKey")
		}
		v, err = fixedKeys(keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken, false)(cc)
		v.Expiration = keys.Expiration
		return v, err
	}
}

// splitCommand splits a command into one or more words, by the rules of a POSIX shell for quotes and backslashes.
func splitCommand(command string) (words []string) {
	var word []byte
	var quote byte
	begun := false
	for i := 0; i < len(command); i++ {
		switch c := command[i]; {
		case c == '\\' && i+1 < len(command) && (quote == 0 || quote == '"' && strings.IndexByte(`"\`, command[i+1]) >= 0):
			i++
			word, begun = append(word, command[i]), true
		case quote != 0 && c == quote:
			quote = 0
		case quote == 0 && (c == '"' || c == '\''):
			quote, begun = c, true
		case quote != 0 || c != ' ' && c != '\t':
			word, begun = append(word, c), true
		case begun:
			words, word, begun = append(words, string(word)), nil, false
		}
	}
	if begun || words == nil {
		words = append(words, string(word))
	}
	return words
}

func contextOf(cc *credentials.CredContext) context.Context {
	if cc == nil || cc.Context == nil {
		return context.Background()
	}
	return cc.Context
}
