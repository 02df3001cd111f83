package main

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"leat/cmd/internal/cli"
	"leat/cmd/server"
)

// manifest is what the test reads of the Kubernetes manifests.
type manifest struct {
	Kind     string
	Metadata struct{ Name, Namespace string }
	Spec     struct {
		Replicas    int
		ServiceName string `yaml:"serviceName"`
		Template    struct {
			Metadata struct{ Labels map[string]string }
			Spec     struct {
				Affinity struct {
					Apart struct {
						Required []struct {
							TopologyKey string `yaml:"topologyKey"`
							Selector    struct {
								Labels map[string]string `yaml:"matchLabels"`
							} `yaml:"labelSelector"`
						} `yaml:"requiredDuringSchedulingIgnoredDuringExecution"`
					} `yaml:"podAntiAffinity"`
				}
				Containers []struct {
					Env []struct{ Name, Value string }
				}
			}
		}
	}
}

// TestKubernetesManifests checks that each variable in the manifest is a setting, that LEAT_NODES lists each pod under
// its DNS name, and that no machine gets two pods. A spread constraint would allow that if there are fewer than three.
func TestKubernetesManifests(t *testing.T) {
	t.Parallel()
	file, err := os.Open("../../deploy/kubernetes.yaml")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	known := cli.ConfigKeys(commandTree())
	documents := yaml.NewDecoder(file)
	for {
		var m manifest
		if err := documents.Decode(&m); err != nil {
			t.Fatalf("there is no stateful set: %v", err)
		}
		if m.Kind != "StatefulSet" {
			continue
		}
		apart, labels := m.Spec.Template.Spec.Affinity.Apart.Required, m.Spec.Template.Metadata.Labels
		if len(apart) != 1 || apart[0].TopologyKey != "kubernetes.io/hostname" || len(labels) == 0 ||
			!maps.Equal(apart[0].Selector.Labels, labels) {
			t.Errorf("the anti-affinity %+v does not keep pods with the labels %v apart", apart, labels)
		}
		var want, got []string
		for i := range m.Spec.Replicas {
			pod := fmt.Sprintf("%s-%d", m.Metadata.Name, i)
			want = append(want, fmt.Sprintf("%s %s.%s.%s.svc.cluster.local", pod, pod, m.Spec.ServiceName, m.Metadata.Namespace))
		}
		for _, variable := range m.Spec.Template.Spec.Containers[0].Env {
			if !slices.Contains(known, strings.ToLower(strings.TrimPrefix(variable.Name, "LEAT_"))) {
				t.Errorf("%s is no setting", variable.Name)
			}
			if variable.Name != "LEAT_NODES" {
				continue
			}
			nodes, err := server.ParseNodes(variable.Value)
			if err != nil {
				t.Fatal(err)
			}
			for _, node := range nodes {
				got = append(got, node.ID+" "+node.Host)
			}
		}
		if len(want) != 3 || !slices.Equal(got, want) {
			t.Errorf("the nodes are %q, the pods %q", got, want)
		}
		return
	}
}
