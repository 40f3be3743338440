//! An agent wraps its plugins for metrics. The check of a delete's contents must still see all types of a plugin.

use crate::common::Home;

#[test]
fn an_agent_refuses_to_delete_a_directory_around_a_declared_file() {
    let home = Home::new();
    home.run(&["project", "init", ".", "--include", "local"]).ok();
    let root = home.path().join("out");
    std::fs::create_dir(&root).expect("created");
    let declare = |resources: &str| {
        let forma = format!(
            "extends \"@formae/forma.pkl\"\nimport \"@formae/formae.pkl\"\nimport \"@local/fs.pkl\"\n\
             import \"@local/target.pkl\"\nforma {{\nnew formae.Stack {{ label = \"site\" }}\n\
             new formae.Target {{ label = \"t\"; config = new target.Config {{ root = \"{}\" }} }}\n{resources}\n}}\n",
            root.display()
        );
        home.write("main.pkl", forma);
    };
    let directory = "new fs.Directory { label = \"d\"; path = \"d\" }\n";
    let file = "new fs.File { label = \"f\"; path = \"d/f\"; content = \"x\" }\n";
    for resources in [directory.to_owned(), format!("{directory}{file}")] {
        declare(&resources);
        home.run(&["apply", "--yes"]).ok();
    }

    let _agent = home.agent();
    let preview = home.run(&["destroy", "--simulate"]).ok();
    assert!(!preview.stderr.contains("unmanaged"), "{}", preview.stderr);
    declare(file);
    let refused = home.run(&["plan"]).exits(1).stderr;
    assert!(refused.contains("`d`") && refused.contains("`f`"), "{refused}");
}
